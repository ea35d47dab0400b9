# SPDX-License-Identifier: Apache-2.0
#
# A proxy in front of the cluster, and the role that lets it read its user's password.

resource "aws_iam_role" "proxy" {
  name = "shop-proxy"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "rds.amazonaws.com" } }]
  })
}

resource "aws_iam_role_policy" "proxy" {
  role = aws_iam_role.proxy.id
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "secretsmanager:GetSecretValue", Resource = local.master_secret }]
  })
}

resource "aws_db_proxy" "shop" {
  name                   = "shop"
  engine_family          = "POSTGRESQL"
  require_tls            = true
  role_arn               = aws_iam_role.proxy.arn
  vpc_subnet_ids         = aws_subnet.shop[*].id
  vpc_security_group_ids = [aws_security_group.shop.id]

  auth {
    auth_scheme = "SECRETS"
    iam_auth    = "DISABLED"
    secret_arn  = local.master_secret
  }
}

resource "aws_db_proxy_default_target_group" "shop" {
  db_proxy_name = aws_db_proxy.shop.name

  connection_pool_config {
    max_connections_percent = 80
  }
}

resource "aws_db_proxy_target" "shop" {
  db_proxy_name         = aws_db_proxy.shop.name
  target_group_name     = aws_db_proxy_default_target_group.shop.name
  db_cluster_identifier = aws_rds_cluster.shop.id
}
