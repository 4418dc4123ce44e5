# The inputs and the output of federation.tf, which comes from the module that creates a whole cluster.
variable "cluster" { type = string }
variable "resource_group" { type = string }
variable "location" { type = string }
variable "control_plane" { type = object({ addressRoles = list(string) }) }
variable "aws" { type = object({ account = string, issuer = string }) }
variable "address_scopes" { type = list(string) }
variable "address_role" { default = true }
variable "address_actions" { default = [] }

output "settings" {
  value = {
    tenantId = azurerm_user_assigned_identity.control_plane.tenant_id
    clientId = azurerm_user_assigned_identity.control_plane.client_id
  }
}
