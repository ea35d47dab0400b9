# SPDX-License-Identifier: Apache-2.0
#
# An SNS topic for failover events and replica lag alarms, an activity stream, and the engine logs.

variable "pager" {
  description = "The URL of a receiver for the topic's messages. It must confirm its subscription automatically."
  type        = string
  default     = null
}

resource "aws_sns_topic" "shop" {
  name = "shop"
}

resource "aws_sns_topic_subscription" "pager" {
  count                  = var.pager == null ? 0 : 1
  topic_arn              = aws_sns_topic.shop.arn
  protocol               = split(":", var.pager)[0]
  endpoint               = var.pager
  endpoint_auto_confirms = true
}

resource "aws_db_event_subscription" "failovers" {
  name             = "shop-failovers"
  sns_topic        = aws_sns_topic.shop.arn
  source_type      = "db-cluster"
  source_ids       = [aws_rds_cluster.shop.id]
  event_categories = ["failover"]
}

resource "aws_cloudwatch_metric_alarm" "lag" {
  alarm_name          = "shop-lag"
  namespace           = "AWS/RDS"
  metric_name         = "AuroraReplicaLagMaximum"
  dimensions          = { DBClusterIdentifier = aws_rds_cluster.shop.id }
  statistic           = "Maximum"
  period              = 60
  evaluation_periods  = 5
  comparison_operator = "GreaterThanThreshold"
  threshold           = 1000
  alarm_actions       = [aws_sns_topic.shop.arn]
}

resource "aws_rds_cluster_activity_stream" "shop" {
  resource_arn = aws_rds_cluster.shop.arn
  mode         = "async"
  kms_key_id   = aws_kms_key.shop.key_id
  depends_on   = [aws_rds_cluster_instance.shop]
}

resource "aws_cloudwatch_log_group" "shop" {
  name              = "/aws/rds/cluster/shop/postgresql"
  retention_in_days = 14
  kms_key_id        = aws_kms_key.shop.arn
}

resource "aws_iam_role" "monitoring" {
  name = "shop-monitoring"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "monitoring.rds.amazonaws.com" } }]
  })
}
