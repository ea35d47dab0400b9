# SPDX-License-Identifier: Apache-2.0
#
# The cluster with its key, parameters and instances, and auto scaling for its readers.

data "aws_rds_engine_version" "postgres" {
  engine = "aurora-postgresql"
  latest = true
}

resource "aws_kms_key" "shop" {
  description         = "Seals the shop's data, and what is recorded of its clients"
  enable_key_rotation = true
}

resource "aws_rds_cluster_parameter_group" "shop" {
  name_prefix = "shop-"
  family      = data.aws_rds_engine_version.postgres.parameter_group_family

  parameter {
    name  = "rds.force_ssl"
    value = 1
  }

  parameter {
    name  = "log_min_duration_statement"
    value = var.slow_milliseconds
  }
}

resource "aws_rds_cluster" "shop" {
  cluster_identifier                  = "shop"
  engine                              = data.aws_rds_engine_version.postgres.engine
  engine_version                      = data.aws_rds_engine_version.postgres.version
  database_name                       = "shop"
  master_username                     = "app"
  manage_master_user_password         = true
  iam_database_authentication_enabled = true
  storage_encrypted                   = true
  kms_key_id                          = aws_kms_key.shop.arn
  db_subnet_group_name                = aws_db_subnet_group.shop.name
  vpc_security_group_ids              = [aws_security_group.shop.id]
  db_cluster_parameter_group_name     = aws_rds_cluster_parameter_group.shop.name
  backup_retention_period             = 7
  final_snapshot_identifier           = "shop-final"
  enabled_cloudwatch_logs_exports     = [basename(aws_cloudwatch_log_group.shop.name)]
  apply_immediately                   = true
}

resource "aws_rds_cluster_instance" "shop" {
  count              = var.instances
  identifier         = "shop-${count.index + 1}"
  cluster_identifier = aws_rds_cluster.shop.id
  engine             = aws_rds_cluster.shop.engine
  instance_class     = "db.r6g.large"
  promotion_tier     = count.index

  performance_insights_enabled    = true
  performance_insights_kms_key_id = aws_kms_key.shop.arn
  monitoring_interval             = 60
  monitoring_role_arn             = aws_iam_role.monitoring.arn
}

resource "aws_appautoscaling_target" "readers" {
  service_namespace  = "rds"
  scalable_dimension = "rds:cluster:ReadReplicaCount"
  resource_id        = "cluster:${aws_rds_cluster.shop.id}"
  min_capacity       = 1
  max_capacity       = 2 * var.instances
  depends_on         = [aws_rds_cluster_instance.shop]
}

resource "aws_appautoscaling_policy" "readers" {
  name               = "shop-processors"
  policy_type        = "TargetTrackingScaling"
  service_namespace  = aws_appautoscaling_target.readers.service_namespace
  scalable_dimension = aws_appautoscaling_target.readers.scalable_dimension
  resource_id        = aws_appautoscaling_target.readers.resource_id

  target_tracking_scaling_policy_configuration {
    target_value = 60

    predefined_metric_specification {
      predefined_metric_type = "RDSReaderAverageCPUUtilization"
    }
  }
}

locals {
  master_secret = aws_rds_cluster.shop.master_user_secret[0].secret_arn
}
