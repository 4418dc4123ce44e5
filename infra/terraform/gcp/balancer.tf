locals {
  modules = concat([var.module], var.other_modules)
  ports   = [for port in flatten(local.modules[*].ports) : tostring(port)]

  # A backend service has one health check and one scheme, so each module has one per endpoint.
  balancers = merge(
    { main = merge(var.module, { id = local.tag, is_public = var.internet_facing }) },
    { for one in var.other_modules : "module-${one.name}" => merge(one, { id = "${local.tag}-${one.ports[0]}", is_public = var.internet_facing }) },
    { for one in local.modules : "public-${one.name}" => merge(one, { id = "${local.tag}-p${one.ports[0]}", is_public = true }) if length(var.public_clients) > 0 && !var.internet_facing },
  )

  local_endpoints = { for name, zone in local.nodes : name => length(var.other_modules) == 0 ? "" : templatefile("${path.module}/../local-endpoints.sh", {
    endpoints = [for key, one in local.balancers : { name = one.name, ports = one.ports, host = google_compute_address.service[key].address } if !startswith(key, "public-")]
    addresses = [for node in [name, "node1", "node2"] : google_compute_address.node[node].address]
  }) }

  # A VM that release 0.2.0 created lacks this description until it is replaced. Its group lists
  # it directly, and adding a member twice is an error.
  membership_mark = "Mirrorfarm node"
  has_membership  = { for name, zone in local.nodes : name => google_compute_instance.node[name].description == local.membership_mark }
}

resource "google_compute_instance_group" "node" {
  for_each  = local.nodes
  project   = var.project
  name      = "${var.cluster}-${each.key}"
  zone      = each.value
  network   = google_compute_instance.node[each.key].network_interface[0].network
  instances = local.has_membership[each.key] ? null : [google_compute_instance.node[each.key].self_link]

  lifecycle {
    # Unknown while the VM is being replaced, which would replace a group that is in use.
    ignore_changes = [network]
  }
}

# A deleted VM leaves its group. Its replacement has the same link, so the group shows no change.
resource "google_compute_instance_group_membership" "node" {
  for_each       = { for name, zone in local.nodes : name => zone if local.has_membership[name] }
  project        = var.project
  zone           = each.value
  instance_group = google_compute_instance_group.node[each.key].name
  instance       = google_compute_instance.node[each.key].self_link

  lifecycle {
    replace_triggered_by = [google_compute_instance.node[each.key].instance_id]
  }
}

resource "google_compute_region_health_check" "ready" {
  for_each            = local.balancers
  project             = var.project
  name                = each.key == "main" ? "${local.tag}-ready" : each.value.id
  region              = var.region
  check_interval_sec  = 2
  timeout_sec         = 2
  healthy_threshold   = 2
  unhealthy_threshold = 2

  http_health_check {
    port         = 9010
    request_path = "/var/modules/${each.value.name}/ready.txt"
  }
}

resource "google_compute_region_backend_service" "service" {
  for_each                        = local.balancers
  project                         = var.project
  name                            = each.value.id
  region                          = var.region
  protocol                        = "TCP"
  load_balancing_scheme           = each.value.is_public ? "EXTERNAL" : "INTERNAL"
  health_checks                   = [google_compute_region_health_check.ready[each.key].id]
  connection_draining_timeout_sec = 0
  depends_on                      = [google_compute_instance_group_membership.node]

  # Google accepts a failover policy only with a failover backend. A farm has neither: all nodes serve.
  dynamic "failover_policy" {
    for_each = each.value.mode == "mirror" ? [true] : []
    content {
      disable_connection_drain_on_failover = true
      drop_traffic_if_unhealthy            = true
      failover_ratio                       = 0
    }
  }

  dynamic "backend" {
    for_each = google_compute_instance_group.node
    content {
      group          = backend.value.self_link
      balancing_mode = "CONNECTION"
      failover       = each.value.mode == "mirror" && backend.key != "node1"
    }
  }
}

# Changing the ports replaces the forwarding rule; the address stays.
resource "google_compute_address" "service" {
  for_each     = local.balancers
  project      = var.project
  name         = each.value.id
  region       = var.region
  address_type = each.value.is_public ? "EXTERNAL" : "INTERNAL"
  subnetwork   = each.value.is_public ? null : local.subnetwork
}

# A forwarding rule lists at most five ports. The firewall still admits only the modules'.
resource "google_compute_forwarding_rule" "service" {
  for_each              = local.balancers
  project               = var.project
  name                  = each.value.id
  region                = var.region
  load_balancing_scheme = each.value.is_public ? "EXTERNAL" : "INTERNAL"
  ip_protocol           = "TCP"
  ip_address            = google_compute_address.service[each.key].address
  ports                 = length(each.value.ports) > 5 ? null : [for port in each.value.ports : tostring(port)]
  all_ports             = length(each.value.ports) > 5 ? true : null
  network               = each.value.is_public ? null : local.network
  subnetwork            = each.value.is_public ? null : local.subnetwork
  backend_service       = google_compute_region_backend_service.service[each.key].id
  # Otherwise only clients in this region reach a private endpoint. The firewall limits the ranges.
  allow_global_access = each.value.is_public ? null : true
}

moved {
  from = google_compute_region_health_check.ready
  to   = google_compute_region_health_check.ready["main"]
}

moved {
  from = google_compute_region_backend_service.service
  to   = google_compute_region_backend_service.service["main"]
}

moved {
  from = google_compute_address.service
  to   = google_compute_address.service["main"]
}

moved {
  from = google_compute_forwarding_rule.service
  to   = google_compute_forwarding_rule.service["main"]
}
