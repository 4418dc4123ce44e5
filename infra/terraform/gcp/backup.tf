# Bucket names are global. Nodes can delete objects, but cannot shorten their soft deletion.
resource "google_storage_bucket" "backup" {
  count                       = var.backup ? 1 : 0
  project                     = var.project
  name                        = "${local.tag}-${local.generation}"
  location                    = var.region
  uniform_bucket_level_access = true
  public_access_prevention    = "enforced"

  soft_delete_policy {
    retention_duration_seconds = 30 * 86400
  }

  lifecycle {
    prevent_destroy = true
    ignore_changes  = [name, logging, encryption]
  }
}

resource "google_storage_bucket_iam_member" "backup" {
  for_each = { for pair in setproduct(keys(local.nodes), ["objectAdmin", "legacyBucketReader"]) : join("-", pair) => pair if var.backup }
  bucket   = google_storage_bucket.backup[0].name
  member   = "serviceAccount:${google_service_account.node[each.value[0]].email}"
  role     = "roles/storage.${each.value[1]}"
}
