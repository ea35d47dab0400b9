# SPDX-License-Identifier: Apache-2.0
#
# The cluster, its key, its parameters and its instances.

data "aws_rds_engine_version" "postgres" {
  engine = "aurora-postgresql"
  latest = true
}

resource "aws_kms_key" "shop" {
  description         = "Seals the shop's data and its activity stream"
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
  apply_immediately                   = true
}

resource "aws_rds_cluster_instance" "shop" {
  count              = var.instances
  identifier         = "shop-${count.index + 1}"
  cluster_identifier = aws_rds_cluster.shop.id
  engine             = aws_rds_cluster.shop.engine
  instance_class     = "db.r6g.large"
  promotion_tier     = count.index
}

locals {
  master_secret = aws_rds_cluster.shop.master_user_secret[0].secret_arn
}
