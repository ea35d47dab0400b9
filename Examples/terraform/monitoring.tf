# SPDX-License-Identifier: Apache-2.0
#
# An alarm for readers that fall behind, and a record of what clients do.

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
}

resource "aws_rds_cluster_activity_stream" "shop" {
  resource_arn = aws_rds_cluster.shop.arn
  mode         = "async"
  kms_key_id   = aws_kms_key.shop.key_id
  depends_on   = [aws_rds_cluster_instance.shop]
}
