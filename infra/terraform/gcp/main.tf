# Not applied to an account yet. The machines of a cluster in Google Cloud, behind a passthrough balancer.
terraform {
  required_version = ">= 1.5"
  required_providers {
    google = {
      source  = "hashicorp/google"
      version = ">= 6.0"
    }
  }
}

provider "google" {
  project = var.project
  region  = var.region
}

locals {
  nodes = { for index, zone in var.zones : "node${index + 1}" => zone }
  # Google's health checks come from there.
  probers = ["35.191.0.0/16", "130.211.0.0/22"]
  tag     = "mirrorfarm-${var.cluster}"
}

# It has no role: it lets the machine say who it is (docs/guides/nodes.md).
resource "google_service_account" "node" {
  for_each     = local.nodes
  account_id   = "${var.cluster}-${each.key}"
  display_name = "Mirrorfarm ${each.key} of ${var.cluster}"
}

# Stays when the machine is made anew, so the node keeps its place.
resource "google_compute_address" "node" {
  for_each     = local.nodes
  name         = "${var.cluster}-${each.key}"
  address_type = "INTERNAL"
  subnetwork   = var.subnetwork
}

resource "google_compute_instance" "node" {
  for_each     = local.nodes
  name         = "${var.cluster}-${each.key}"
  zone         = each.value
  machine_type = "e2-small"
  tags         = [local.tag]

  boot_disk {
    # A mirror's data may be on no other disk when two machines go at once.
    auto_delete = false
    initialize_params {
      image = "projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64"
      size  = 20
    }
  }

  network_interface {
    subnetwork = var.subnetwork
    network_ip = google_compute_address.node[each.key].address
  }

  service_account {
    email  = google_service_account.node[each.key].email
    scopes = ["userinfo-email"]
  }

  scheduling {
    automatic_restart   = true
    on_host_maintenance = "MIGRATE"
  }

  shielded_instance_config {
    enable_secure_boot = true
    enable_vtpm        = true
  }

  metadata = {
    startup-script = templatefile("${path.module}/../../agent-package/first-start.sh", {
      agent_url      = var.control_plane.agent.url
      agent_sha256   = var.control_plane.agent.sha256
      cluster        = var.cluster
      node           = each.key
      address        = google_compute_address.node[each.key].address
      url            = var.control_plane.url
      ca_fingerprint = var.control_plane.caFingerprint
    })
  }
}

# Between the agents: docs/internals/architecture.md, "Ports".
resource "google_compute_firewall" "peers" {
  name        = "${local.tag}-peers"
  network     = var.network
  source_tags = [local.tag]
  target_tags = [local.tag]

  allow {
    protocol = "tcp"
    ports    = ["7401", "7410-7473"]
  }
  allow {
    protocol = "udp"
    ports    = ["7402"]
  }
}

resource "google_compute_firewall" "clients" {
  name          = "${local.tag}-clients"
  network       = var.network
  source_ranges = var.clients
  target_tags   = [local.tag]

  allow {
    protocol = "tcp"
    ports    = [for port in var.module.ports : tostring(port)]
  }
}

resource "google_compute_firewall" "probe" {
  name          = "${local.tag}-probe"
  network       = var.network
  source_ranges = local.probers
  target_tags   = [local.tag]

  allow {
    protocol = "tcp"
    ports    = ["9010"]
  }
}

# A group for each node: the driver gcp-load-balancer tells them apart.
resource "google_compute_instance_group" "node" {
  for_each  = local.nodes
  name      = "${var.cluster}-${each.key}"
  zone      = each.value
  instances = [google_compute_instance.node[each.key].self_link]
}

resource "google_compute_region_health_check" "ready" {
  name                = "${local.tag}-ready"
  region              = var.region
  check_interval_sec  = 2
  timeout_sec         = 2
  healthy_threshold   = 2
  unhealthy_threshold = 2

  http_health_check {
    port         = 9010
    request_path = "/var/modules/${var.module.name}/ready.txt"
  }
}

resource "google_compute_region_backend_service" "service" {
  name                            = var.module.name
  region                          = var.region
  protocol                        = "TCP"
  load_balancing_scheme           = "INTERNAL"
  health_checks                   = [google_compute_region_health_check.ready.id]
  connection_draining_timeout_sec = 0

  failover_policy {
    disable_connection_drain_on_failover = true
    drop_traffic_if_unhealthy            = true
  }

  dynamic "backend" {
    for_each = google_compute_instance_group.node
    content {
      group          = backend.value.self_link
      balancing_mode = "CONNECTION"
    }
  }
}

resource "google_compute_forwarding_rule" "service" {
  name                  = var.module.name
  region                = var.region
  load_balancing_scheme = "INTERNAL"
  ip_protocol           = "TCP"
  ports                 = [for port in var.module.ports : tostring(port)]
  network               = var.network
  subnetwork            = var.subnetwork
  backend_service       = google_compute_region_backend_service.service.id
}
