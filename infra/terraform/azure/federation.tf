# The cluster's own identity. The control plane signs in with its AWS roles, without a secret.
data "azurerm_resource_group" "cluster" {
  name = var.resource_group
}

resource "azurerm_user_assigned_identity" "control_plane" {
  name                = "mirrorfarm-${var.cluster}"
  resource_group_name = var.resource_group
  location            = var.location

  lifecycle {
    ignore_changes = [tags]
  }
}

resource "azurerm_federated_identity_credential" "control_plane" {
  for_each                  = toset(var.aws == null ? [] : var.control_plane.addressRoles)
  name                      = each.value
  user_assigned_identity_id = azurerm_user_assigned_identity.control_plane.id
  issuer                    = var.aws.issuer
  subject                   = "arn:aws:iam::${var.aws.account}:role/${each.value}"
  audience                  = ["api://AzureADTokenExchange"]
}

resource "azurerm_role_definition" "addresses" {
  count = var.address_role ? 1 : 0
  # Role names are unique in the whole tenant.
  name              = "Mirrorfarm: addresses of ${var.cluster} (${substr(sha1(data.azurerm_resource_group.cluster.id), 0, 8)})"
  scope             = data.azurerm_resource_group.cluster.id
  assignable_scopes = distinct(concat([data.azurerm_resource_group.cluster.id], var.address_scopes))

  permissions {
    actions = coalescelist(var.address_actions, [
      "Microsoft.Network/loadBalancers/read",
      "Microsoft.Network/networkInterfaces/read",
      "Microsoft.Network/loadBalancers/loadBalancingRules/health/action",
      "Microsoft.Network/locations/operations/read",
      "Microsoft.Network/locations/operationResults/read",
    ])
  }
}

resource "azurerm_role_assignment" "addresses" {
  count              = var.address_role ? 1 : 0
  scope              = data.azurerm_resource_group.cluster.id
  role_definition_id = azurerm_role_definition.addresses[0].role_definition_resource_id
  principal_id       = azurerm_user_assigned_identity.control_plane.principal_id
  # Without the type, Azure rejects an identity that Entra ID has not replicated yet.
  principal_type = "ServicePrincipal"
}

resource "azurerm_role_assignment" "other_scopes" {
  for_each           = toset(var.address_role ? var.address_scopes : [])
  scope              = each.value
  role_definition_id = azurerm_role_definition.addresses[0].role_definition_resource_id
  principal_id       = azurerm_user_assigned_identity.control_plane.principal_id
  principal_type     = "ServicePrincipal"
}

moved {
  from = azurerm_role_definition.addresses
  to   = azurerm_role_definition.addresses[0]
}

moved {
  from = azurerm_role_assignment.addresses
  to   = azurerm_role_assignment.addresses[0]
}
