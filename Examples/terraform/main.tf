# SPDX-License-Identifier: Apache-2.0
#
# A cluster as teams have it at AWS: its own VPC and key, a managed password, readers, a proxy, a topic, an alarm, an activity stream.
# Nothing here knows of Borealis. The provider finds the region through the environment:
#
#     eval "$(borealis env)"
#     terraform init && terraform apply

terraform {
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 6.0"
    }
  }
}

provider "aws" {
  default_tags {
    tags = { Team = var.team }
  }
}

variable "team" {
  description = "Whose all of this is: a tag of each resource."
  default     = "web"
}

variable "instances" {
  description = "The writer and its readers."
  default     = 2
}

variable "slow_milliseconds" {
  description = "Statements that take longer are logged."
  default     = 500
}

output "writer" {
  value = aws_rds_cluster.shop.endpoint
}

output "readers" {
  value = aws_rds_cluster.shop.reader_endpoint
}

output "proxy" {
  value = aws_db_proxy.shop.endpoint
}

output "secret" {
  description = "Has the master user's name and password: aws secretsmanager get-secret-value --secret-id ..."
  value       = local.master_secret
}
