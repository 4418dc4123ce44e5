# The nodes of one cluster behind an internal Standard Load Balancer. See docs/guides/cloud-providers.md.
# The ignore_changes lists include what Azure Policy commonly sets, such as tags. To manage such an
# attribute here, remove it from its list.
terraform {
  required_version = ">= 1.5"
  required_providers {
    azurerm = {
      source  = "hashicorp/azurerm"
      version = "~> 4.74"
    }
  }
}

locals {
  nodes   = { for index, zone in var.zones : "node${index + 1}" => zone }
  modules = concat([var.module], var.other_modules)
  ports   = [for port in flatten(local.modules[*].ports) : tostring(port)]
  # The name of the other module that serves a port.
  other_ports = merge([for one in var.other_modules : { for port in one.ports : port => one.name }]...)
  # cloud-init creates a group of this name, so it must not be one of the image's groups.
  admin = "azureuser"

  balancer = {
    name           = "mirrorfarm-${var.cluster}"
    resource_group = var.resource_group
    location       = var.location
    subnet         = var.subnet
    zones          = ["1", "2", "3"]
    has_outbound   = var.outbound || var.internet_facing
    probes = merge(
      { for key in try(var.server.hasInternalBalancer, false) ? [] : ["@main"] : key => { name = "ready", module = var.module.name, ports = local.has_server ? [0] : var.module.ports } },
      { for one in var.other_modules : one.name => { name = "ready-${one.name}", module = one.name, ports = one.ports } },
    )
  }

  # Azure refuses a rule whose prefixes overlap, so each range within a larger one is left out.
  prefix_lengths = { for range in distinct(var.clients) : range => try(tonumber(split("/", range)[1]), 32) }
  clients = [for range, bits in local.prefix_lengths : range if !anytrue([
    for other, other_bits in local.prefix_lengths :
    other_bits < bits && try(cidrhost("${split("/", range)[0]}/${other_bits}", 0) == cidrhost(other, 0), false)
  ])]

  local_endpoints = { for name, zone in local.nodes : name => length(var.other_modules) == 0 ? "" : templatefile("${path.module}/../local-endpoints.sh", {
    endpoints = [for one in local.modules : { name = one.name, ports = one.ports, host = local.service_address }]
    addresses = [for node in [name, "node1", "node2"] : azurerm_network_interface.node[node].private_ip_address]
  }) }
}

resource "azurerm_application_security_group" "nodes" {
  count               = local.has_server ? 0 : 1
  name                = "mirrorfarm-${var.cluster}"
  resource_group_name = var.resource_group
  location            = var.location

  lifecycle {
    ignore_changes = [tags]
  }
}

resource "azurerm_network_security_group" "nodes" {
  count               = local.has_server ? 0 : 1
  name                = "mirrorfarm-${var.cluster}"
  resource_group_name = var.resource_group
  location            = var.location

  lifecycle {
    ignore_changes = [tags]
  }
}

# Between the agents: docs/internals/architecture.md, "Ports". Each also probes the others' service.
resource "azurerm_network_security_rule" "peers" {
  for_each = { for protocol, rule in {
    Tcp = { priority = 100, ports = concat(["7401", "7410-7473"], [for port in local.ports : port if port < 7410 || port > 7473], length(var.other_modules) == 0 ? [] : ["9010"]) }
    Udp = { priority = 110, ports = ["7402", "7403"] }
  } : protocol => rule if !local.has_server }
  name                                       = "peers-${lower(each.key)}"
  resource_group_name                        = var.resource_group
  network_security_group_name                = azurerm_network_security_group.nodes[0].name
  priority                                   = each.value.priority
  direction                                  = "Inbound"
  access                                     = "Allow"
  protocol                                   = each.key
  source_port_range                          = "*"
  destination_port_ranges                    = each.value.ports
  source_application_security_group_ids      = [azurerm_application_security_group.nodes[0].id]
  destination_application_security_group_ids = [azurerm_application_security_group.nodes[0].id]
}

resource "azurerm_network_security_rule" "clients" {
  count                       = local.has_server ? 0 : 1
  name                        = "clients"
  resource_group_name         = var.resource_group
  network_security_group_name = azurerm_network_security_group.nodes[0].name
  priority                    = 120
  direction                   = "Inbound"
  access                      = "Allow"
  protocol                    = "Tcp"
  source_port_range           = "*"
  destination_port_ranges     = local.ports
  source_address_prefixes     = local.clients
  destination_address_prefix  = "*"
}

resource "azurerm_network_security_rule" "probe" {
  count                       = local.has_server ? 0 : 1
  name                        = "probe"
  resource_group_name         = var.resource_group
  network_security_group_name = azurerm_network_security_group.nodes[0].name
  priority                    = 130
  direction                   = "Inbound"
  access                      = "Allow"
  protocol                    = "Tcp"
  source_port_range           = "*"
  destination_port_range      = "9010"
  source_address_prefix       = "AzureLoadBalancer"
  destination_address_prefix  = "*"
}

# Outlives the VM, so a replacement keeps the address.
resource "azurerm_network_interface" "node" {
  for_each            = local.nodes
  name                = "${var.cluster}-${each.key}"
  resource_group_name = var.resource_group
  location            = var.location

  ip_forwarding_enabled = var.ip_forwarding

  ip_configuration {
    name                          = "main"
    primary                       = true
    subnet_id                     = var.subnet
    private_ip_address_allocation = "Dynamic"
    public_ip_address_id          = local.has_public_address ? azurerm_public_ip.node[each.key].id : null
  }

  lifecycle {
    # Otherwise an apply removes the address that a driver has put here.
    ignore_changes = [ip_configuration, tags]
  }
}

resource "azurerm_network_interface_security_group_association" "node" {
  for_each                  = { for name, nic in azurerm_network_interface.node : name => nic if try(var.server.securityGroup, "own") != null }
  network_interface_id      = each.value.id
  network_security_group_id = local.has_server ? var.server.securityGroup : azurerm_network_security_group.nodes[0].id
}

resource "azurerm_network_interface_application_security_group_association" "node" {
  for_each                      = { for name, nic in azurerm_network_interface.node : name => nic if !local.has_server }
  network_interface_id          = each.value.id
  application_security_group_id = azurerm_application_security_group.nodes[0].id
}

# After a host failure, Azure restarts the VM with its disk on another host.
resource "azurerm_linux_virtual_machine" "node" {
  for_each              = local.nodes
  name                  = "${var.cluster}-${each.key}"
  resource_group_name   = var.resource_group
  location              = var.location
  zone                  = each.value
  size                  = var.vm_size
  admin_username        = local.admin
  network_interface_ids = [azurerm_network_interface.node[each.key].id]

  encryption_at_host_enabled = try(var.server.encryptsAtHost, null)

  admin_ssh_key {
    username   = local.admin
    public_key = var.ssh_key
  }

  os_disk {
    caching                = "ReadOnly"
    storage_account_type   = try(var.server.diskType, "Premium_LRS")
    disk_encryption_set_id = try(var.server.diskEncryptionSet, null)
  }

  source_image_reference {
    publisher = split(":", var.image)[0]
    offer     = split(":", var.image)[1]
    sku       = split(":", var.image)[2]
    version   = split(":", var.image)[3]
  }

  boot_diagnostics {}

  dynamic "identity" {
    for_each = length(local.identity_types) > 0 ? [true] : []
    content {
      type         = join(", ", local.identity_types)
      identity_ids = contains(local.identity_types, "UserAssigned") ? var.server.identities : null
    }
  }

  custom_data = base64encode(join("\n", ["#cloud-config", yamlencode({
    write_files = [for name, content in {
      data-disk   = var.data_disk_gb > 0 ? file("${path.module}/data-disk.sh") : ""
      application = replace(trimprefix(var.install_script, "\uFEFF"), "\r\n", "\n")
      agent = format("%s%s", local.local_endpoints[each.key], templatefile("${path.module}/../first-start.sh", {
        agent_url      = var.control_plane.agent.url
        agent_sha256   = var.control_plane.agent.sha256
        cluster        = var.cluster
        node           = each.key
        address        = azurerm_network_interface.node[each.key].private_ip_address
        url            = var.control_plane.url
        ca_fingerprint = var.control_plane.caFingerprint
        ca_certificate = var.control_plane.caCertificate
      }))
    } : { path = "/root/mirrorfarm/${name}", encoding = "b64", content = base64encode(content) }]
    # Keep the first network configuration: later boots would make a virtual address permanent.
    bootcmd = ["echo 'network: {config: disabled}' > /etc/cloud/cloud.cfg.d/99-mirrorfarm.cfg"]
    runcmd  = ["for step in data-disk application agent; do bash -e /root/mirrorfarm/$step || exit; done"]
  })]))

  lifecycle {
    # A change to the first four would replace all nodes at once. Use -replace, one node at a time.
    ignore_changes = [custom_data, admin_username, admin_ssh_key, source_image_reference,
      tags, identity, boot_diagnostics, gallery_application, encryption_at_host_enabled, os_disk[0].disk_encryption_set_id,
      patch_mode, patch_assessment_mode, bypass_platform_safety_checks_on_user_schedule_enabled, reboot_setting,
    ]
  }

  # The first boot downloads packages.
  depends_on = [
    azurerm_lb_outbound_rule.outbound,
    azurerm_network_interface_backend_address_pool_association.outbound,
    azurerm_network_interface_backend_address_pool_association.node,
    azurerm_network_interface_security_group_association.node,
    azurerm_network_interface_application_security_group_association.node,
    azurerm_network_interface_application_security_group_association.server,
    azurerm_network_interface_backend_address_pool_association.server,
    azurerm_network_security_rule.server,
  ]
}

resource "azurerm_network_interface_backend_address_pool_association" "node" {
  for_each                = { for name, nic in azurerm_network_interface.node : name => nic if local.has_service }
  network_interface_id    = each.value.id
  ip_configuration_name   = "main"
  backend_address_pool_id = local.service_pool
}

moved {
  from = azurerm_lb_probe.ready
  to   = azurerm_lb_probe.other["@main"]
}

moved {
  from = azurerm_lb_probe.other
  to   = azurerm_lb_probe.service
}

moved {
  from = azurerm_application_security_group.nodes
  to   = azurerm_application_security_group.nodes[0]
}

moved {
  from = azurerm_network_security_group.nodes
  to   = azurerm_network_security_group.nodes[0]
}

moved {
  from = azurerm_network_security_rule.clients
  to   = azurerm_network_security_rule.clients[0]
}

moved {
  from = azurerm_network_security_rule.probe
  to   = azurerm_network_security_rule.probe[0]
}
