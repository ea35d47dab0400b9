# SPDX-License-Identifier: Apache-2.0
#
# A typical AWS setup: a cluster with its own VPC and key, a managed password, readers, a proxy, a topic, an alarm and
# an activity stream. Nothing here is specific to Borealis. The provider finds the region through the environment:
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
  description = "The owning team, added as a tag to every resource."
  default     = "web"
}

variable "instances" {
  description = "The number of instances, including the writer."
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
  description = "Holds the master user's name and password: aws secretsmanager get-secret-value --secret-id ..."
  value       = local.master_secret
}
