# The nodes of one cluster: docs/guides/cloud-providers.md. Never applied to a live project.
# The ignore_changes lists include what a company's policies commonly set, such as logging. To manage
# such an attribute here, remove it from its list.
terraform {
  required_version = ">= 1.5"
  required_providers {
    google = {
      source  = "hashicorp/google"
      version = ">= 6.0, < 8.0"
    }
  }
}

locals {
  nodes = { for index, zone in var.zones : "node${index + 1}" => zone }
  tag   = "mirrorfarm-${var.cluster}"
  # Service account IDs have at most 30 characters, and pool IDs must not start with "gcp-".
  iam_prefix = length(var.cluster) <= 16 && !startswith("${var.cluster}-", "gcp-") ? var.cluster : "mf-${substr(sha256(var.cluster), 0, 13)}"

  # In a Shared VPC, all projects share the network's tags, and the names of its rules and routers.
  is_shared       = var.network_project != null
  network_project = coalesce(var.network_project, var.project)
  network_tag     = local.is_shared ? "mf-${var.cluster}-${substr(sha256(var.project), 0, 6)}" : local.tag
  network         = local.is_shared ? "projects/${local.network_project}/global/networks/${var.network}" : var.network
  subnetwork      = local.is_shared ? "projects/${local.network_project}/regions/${var.region}/subnetworks/${var.subnetwork}" : var.subnetwork
}

resource "google_project_service" "api" {
  for_each           = toset(concat(["cloudresourcemanager", "iam"], var.address_role ? ["iamcredentials", "sts"] : []))
  project            = var.project
  service            = "${each.key}.googleapis.com"
  disable_on_destroy = false
}

# Has no project roles: it lets the VM request an identity token to join with.
resource "google_service_account" "node" {
  for_each     = local.nodes
  project      = var.project
  account_id   = "${local.iam_prefix}-${each.key}"
  display_name = "Mirrorfarm ${each.key} of ${var.cluster}"
  depends_on   = [google_project_service.api]
}

# The address and both disks outlive the VM, so a replacement is the same node.
resource "google_compute_address" "node" {
  for_each     = local.nodes
  project      = var.project
  name         = "${var.cluster}-${each.key}"
  region       = var.region
  address_type = "INTERNAL"
  subnetwork   = local.subnetwork
}

resource "google_compute_disk" "boot" {
  for_each = local.nodes
  project  = var.project
  name     = "${var.cluster}-${each.key}"
  zone     = each.value
  type     = local.disk_type
  image    = var.image
  size     = 20

  dynamic "disk_encryption_key" {
    for_each = local.disk_keys
    content {
      kms_key_self_link = disk_encryption_key.value
    }
  }

  lifecycle {
    # A new image would reinstall all nodes at once.
    ignore_changes = [image, size, type]
  }
}

resource "google_compute_disk" "data" {
  for_each = local.nodes
  project  = var.project
  name     = "${var.cluster}-${each.key}-data"
  zone     = each.value
  type     = local.disk_type
  size     = var.data_disk_gb

  dynamic "disk_encryption_key" {
    for_each = local.disk_keys
    content {
      kms_key_self_link = disk_encryption_key.value
    }
  }

  lifecycle {
    prevent_destroy = true
  }
}

resource "google_compute_instance" "node" {
  for_each       = local.nodes
  project        = var.project
  name           = "${var.cluster}-${each.key}"
  zone           = each.value
  machine_type   = var.machine_type
  can_ip_forward = var.can_ip_forward
  tags           = concat([local.network_tag], try(var.server.tags, []))
  description    = local.membership_mark

  boot_disk {
    source      = google_compute_disk.boot[each.key].self_link
    auto_delete = false
  }

  attached_disk {
    source      = google_compute_disk.data[each.key].self_link
    device_name = "mirrorfarm-data"
  }

  network_interface {
    subnetwork         = local.subnetwork
    subnetwork_project = local.network_project
    network_ip         = google_compute_address.node[each.key].address
  }

  service_account {
    email  = try(var.server.serviceAccount.email, google_service_account.node[each.key].email)
    scopes = try(var.server.serviceAccount.scopes, var.backup ? ["userinfo-email", "storage-rw"] : ["userinfo-email"])
  }

  scheduling {
    automatic_restart   = true
    on_host_maintenance = try(var.server.onHostMaintenance, "MIGRATE")
  }

  shielded_instance_config {
    enable_secure_boot = true
    enable_vtpm        = true
  }

  metadata = {
    startup-script = templatefile("${path.module}/startup.sh.tftpl", {
      install_application = base64encode(replace(trimprefix(var.install_script, "\uFEFF"), "\r\n", "\n"))
      install_agent = base64encode(format("%s%s", local.local_endpoints[each.key], templatefile("${path.module}/../first-start.sh", {
        agent_url      = var.control_plane.agent.url
        agent_sha256   = var.control_plane.agent.sha256
        cluster        = var.cluster
        node           = each.key
        address        = google_compute_address.node[each.key].address
        url            = var.control_plane.url
        ca_fingerprint = var.control_plane.caFingerprint
        ca_certificate = var.control_plane.caCertificate
      })))
    })
  }

  lifecycle {
    # backends.tf reads the description, and address drivers change the interface. Policies and
    # `gcloud compute ssh` add metadata, so a new startup script reaches only new VMs.
    ignore_changes = [description, network_interface[0].alias_ip_range, network_interface[0].access_config,
      metadata, tags, resource_policies, deletion_protection,
    ]
  }

  depends_on = [google_compute_router_nat.egress]
}
