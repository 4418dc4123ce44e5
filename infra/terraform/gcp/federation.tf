# The cluster's own identity. The control plane impersonates it with its AWS role, without a stored key.
resource "google_service_account" "control_plane" {
  project      = var.project
  account_id   = "${local.iam_prefix}-control-plane"
  display_name = "Mirrorfarm control plane, for ${var.cluster}"
  depends_on   = [google_project_service.api]
}

locals {
  # Google reserves the ID of a deleted role or pool for weeks, so each creation needs a new one.
  generation = substr(sha256(google_service_account.control_plane.unique_id), 0, 8)
}

resource "google_project_iam_custom_role" "addresses" {
  count       = var.address_role ? 1 : 0
  project     = var.project
  role_id     = "mirrorfarm_${replace(var.cluster, "-", "_")}_${local.generation}"
  title       = "Mirrorfarm: addresses of ${var.cluster}"
  permissions = setunion(["compute.regionBackendServices.get"], var.address_permissions)

  lifecycle {
    ignore_changes = [role_id]
  }
}

resource "google_project_iam_member" "addresses" {
  count   = var.address_role ? 1 : 0
  project = var.project
  role    = google_project_iam_custom_role.addresses[0].id
  member  = "serviceAccount:${google_service_account.control_plane.email}"
}

resource "google_iam_workload_identity_pool" "aws" {
  count                     = var.aws_account == null ? 0 : 1
  project                   = var.project
  workload_identity_pool_id = "${local.iam_prefix}-aws-${local.generation}"

  lifecycle {
    ignore_changes = [workload_identity_pool_id]
  }
}

resource "google_iam_workload_identity_pool_provider" "aws" {
  count                              = var.aws_account == null ? 0 : 1
  project                            = var.project
  workload_identity_pool_id          = google_iam_workload_identity_pool.aws[0].workload_identity_pool_id
  workload_identity_pool_provider_id = "control-plane"
  attribute_condition                = "attribute.aws_role in ${jsonencode(var.control_plane.addressRoles)}"
  attribute_mapping = {
    # A subject has at most 127 bytes. A Lambda session's ARN is longer; a role name has at most 64.
    "google.subject"     = "assertion.arn.extract('assumed-role/{role}/')"
    "attribute.aws_role" = "assertion.arn.extract('assumed-role/{role}/')"
  }

  aws {
    account_id = var.aws_account
  }
}

resource "google_service_account_iam_member" "control_plane" {
  for_each           = toset(var.aws_account == null ? [] : var.control_plane.addressRoles)
  service_account_id = google_service_account.control_plane.name
  role               = "roles/iam.workloadIdentityUser"
  member             = "principalSet://iam.googleapis.com/${google_iam_workload_identity_pool.aws[0].name}/attribute.aws_role/${each.value}"
}

moved {
  from = google_iam_workload_identity_pool.aws
  to   = google_iam_workload_identity_pool.aws[0]
}

moved {
  from = google_iam_workload_identity_pool_provider.aws
  to   = google_iam_workload_identity_pool_provider.aws[0]
}

moved {
  from = google_project_iam_custom_role.addresses
  to   = google_project_iam_custom_role.addresses[0]
}

moved {
  from = google_project_iam_member.addresses
  to   = google_project_iam_member.addresses[0]
}
