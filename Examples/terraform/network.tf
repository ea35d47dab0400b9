# SPDX-License-Identifier: Apache-2.0
#
# The cluster's VPC and security group, and a read-only VPC endpoint for the RDS API.

variable "clients" {
  description = "The CIDR range that clients may connect from."
  default     = "127.0.0.0/8"
}

data "aws_availability_zones" "all" {}

resource "aws_vpc" "shop" {
  cidr_block           = "10.0.0.0/16"
  enable_dns_hostnames = true
}

resource "aws_subnet" "shop" {
  count             = 3
  vpc_id            = aws_vpc.shop.id
  cidr_block        = cidrsubnet(aws_vpc.shop.cidr_block, 8, count.index)
  availability_zone = data.aws_availability_zones.all.names[count.index]
}

resource "aws_db_subnet_group" "shop" {
  name       = "shop"
  subnet_ids = aws_subnet.shop[*].id
}

resource "aws_security_group" "shop" {
  name_prefix = "shop-"
  vpc_id      = aws_vpc.shop.id
}

resource "aws_vpc_security_group_ingress_rule" "clients" {
  for_each          = { postgres = 5432, api = 443 }
  security_group_id = aws_security_group.shop.id
  cidr_ipv4         = var.clients
  ip_protocol       = "tcp"
  from_port         = each.value
  to_port           = each.value
}

data "aws_vpc_endpoint_service" "rds" {
  service = "rds"
}

resource "aws_vpc_endpoint" "rds" {
  vpc_id             = aws_vpc.shop.id
  service_name       = data.aws_vpc_endpoint_service.rds.service_name
  vpc_endpoint_type  = "Interface"
  subnet_ids         = aws_subnet.shop[*].id
  security_group_ids = [aws_security_group.shop.id]
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Principal = "*", Action = "rds:Describe*", Resource = "*" }]
  })
}

output "api" {
  value = aws_vpc_endpoint.rds.dns_entry[0].dns_name
}
