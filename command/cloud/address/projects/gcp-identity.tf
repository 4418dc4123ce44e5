# The inputs and the output of federation.tf, which comes from the module that creates a whole cluster.
variable "cluster" { type = string }
variable "project" { type = string }
variable "control_plane" { type = object({ addressRoles = list(string) }) }
variable "aws_account" { type = string }
variable "address_role" { default = true }
variable "address_permissions" { default = [] }

locals {
  # Service account IDs have at most 30 characters.
  iam_prefix = "mf-${substr(sha256(var.cluster), 0, 13)}"
}

resource "google_project_service" "api" {
  for_each           = toset(["cloudresourcemanager", "iam", "iamcredentials", "sts"])
  project            = var.project
  service            = "${each.key}.googleapis.com"
  disable_on_destroy = false
}

output "settings" {
  value = {
    serviceAccount = one(flatten([google_service_account.control_plane])).email
    provider       = google_iam_workload_identity_pool_provider.aws[0].name
  }
}
