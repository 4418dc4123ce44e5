# Account names are global. Nodes can delete blobs, but cannot shorten their soft deletion.
resource "azurerm_storage_account" "backup" {
  count                           = var.backup ? 1 : 0
  name                            = "mirrorfarm${substr(sha256("${var.subscription}/${var.resource_group}/${var.cluster}"), 0, 14)}"
  resource_group_name             = var.resource_group
  location                        = var.location
  account_tier                    = "Standard"
  account_replication_type        = "ZRS"
  allow_nested_items_to_be_public = false

  blob_properties {
    delete_retention_policy { days = 30 }
    container_delete_retention_policy { days = 30 }
  }

  lifecycle {
    prevent_destroy = true
    ignore_changes  = [tags, shared_access_key_enabled, public_network_access_enabled]
  }
}

resource "azurerm_storage_container" "backup" {
  count              = var.backup ? 1 : 0
  name               = "backups"
  storage_account_id = azurerm_storage_account.backup[0].id

  lifecycle {
    prevent_destroy = true
  }
}

resource "azurerm_role_assignment" "backup" {
  for_each             = var.backup ? local.nodes : {}
  scope                = azurerm_storage_account.backup[0].id
  role_definition_name = "Storage Blob Data Contributor"
  principal_id         = azurerm_linux_virtual_machine.node[each.key].identity[0].principal_id
  principal_type       = "ServicePrincipal"
}
