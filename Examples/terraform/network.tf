# SPDX-License-Identifier: Apache-2.0
#
# Where the cluster is, and who may connect.

data "aws_vpc" "default" {
  default = true
}

data "aws_subnets" "all" {
  filter {
    name   = "vpc-id"
    values = [data.aws_vpc.default.id]
  }
}

resource "aws_db_subnet_group" "shop" {
  name       = "shop"
  subnet_ids = data.aws_subnets.all.ids
}

resource "aws_security_group" "shop" {
  name_prefix = "shop-"
  vpc_id      = data.aws_vpc.default.id
}

resource "aws_vpc_security_group_ingress_rule" "clients" {
  security_group_id = aws_security_group.shop.id
  cidr_ipv4         = data.aws_vpc.default.cidr_block
  ip_protocol       = "tcp"
  from_port         = 5432
  to_port           = 5432
}
