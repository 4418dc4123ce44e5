locals {
  has_public_balancer = var.outbound || var.internet_facing
}

# VMs behind an internal Standard Load Balancer have no internet access. A Standard NAT gateway
# runs in one zone, whose loss would cut the surviving node off from the witness.
resource "azurerm_public_ip" "outbound" {
  count               = local.has_public_balancer ? 1 : 0
  name                = "mirrorfarm-${var.cluster}-outbound"
  resource_group_name = var.resource_group
  location            = var.location
  allocation_method   = "Static"
  sku                 = "Standard"
  zones               = ["1", "2", "3"]

  lifecycle {
    ignore_changes = [tags, ip_tags, ddos_protection_mode, ddos_protection_plan_id]
  }
}

resource "azurerm_lb" "outbound" {
  count               = local.has_public_balancer ? 1 : 0
  name                = "mirrorfarm-${var.cluster}-outbound"
  resource_group_name = var.resource_group
  location            = var.location
  sku                 = "Standard"

  frontend_ip_configuration {
    name                 = "outbound"
    public_ip_address_id = azurerm_public_ip.outbound[0].id
  }

  lifecycle {
    ignore_changes = [tags]
  }
}

resource "azurerm_lb_backend_address_pool" "outbound" {
  count           = local.has_public_balancer ? 1 : 0
  name            = "nodes"
  loadbalancer_id = azurerm_lb.outbound[0].id
}

resource "azurerm_lb_outbound_rule" "outbound" {
  count                   = local.has_public_balancer ? 1 : 0
  name                    = "outbound"
  loadbalancer_id         = azurerm_lb.outbound[0].id
  backend_address_pool_id = azurerm_lb_backend_address_pool.outbound[0].id
  protocol                = "All"
  tcp_reset_enabled       = true

  frontend_ip_configuration {
    name = "outbound"
  }
}

resource "azurerm_network_interface_backend_address_pool_association" "outbound" {
  for_each                = local.has_public_balancer ? local.nodes : {}
  network_interface_id    = azurerm_network_interface.node[each.key].id
  ip_configuration_name   = "main"
  backend_address_pool_id = azurerm_lb_backend_address_pool.outbound[0].id
}

# An interface can be behind only one public load balancer, so clients use this one too.
resource "azurerm_lb_probe" "public" {
  count               = var.internet_facing ? 1 : 0
  name                = "ready"
  loadbalancer_id     = azurerm_lb.outbound[0].id
  protocol            = azurerm_lb_probe.ready.protocol
  port                = azurerm_lb_probe.ready.port
  request_path        = azurerm_lb_probe.ready.request_path
  interval_in_seconds = azurerm_lb_probe.ready.interval_in_seconds
  probe_threshold     = azurerm_lb_probe.ready.probe_threshold
}

resource "azurerm_lb_probe" "public_other" {
  for_each            = { for name, probe in azurerm_lb_probe.other : name => probe if var.internet_facing }
  name                = each.value.name
  loadbalancer_id     = azurerm_lb.outbound[0].id
  protocol            = each.value.protocol
  port                = each.value.port
  request_path        = each.value.request_path
  interval_in_seconds = each.value.interval_in_seconds
  probe_threshold     = each.value.probe_threshold
}

resource "azurerm_lb_rule" "public" {
  for_each                       = toset(var.internet_facing ? local.ports : [])
  name                           = "port-${each.value}"
  loadbalancer_id                = azurerm_lb.outbound[0].id
  frontend_ip_configuration_name = "outbound"
  backend_address_pool_ids       = [azurerm_lb_backend_address_pool.outbound[0].id]
  probe_id                       = can(local.other_ports[each.key]) ? azurerm_lb_probe.public_other[local.other_ports[each.key]].id : azurerm_lb_probe.public[0].id
  protocol                       = "Tcp"
  frontend_port                  = tonumber(each.value)
  backend_port                   = tonumber(each.value)
  tcp_reset_enabled              = true
  # Required where an outbound rule uses the same frontend.
  disable_outbound_snat = true
}
