variable "project" { type = string }
variable "region" { type = string }

variable "zones" {
  description = "One node in each."
  type        = list(string)
  validation {
    condition     = length(var.zones) >= 2
    error_message = "A cluster has two nodes at least."
  }
}

variable "network" {
  description = "Its name; the nodes and their clients are in it."
  type        = string
}

variable "subnetwork" { type = string }

variable "cluster" {
  description = "The cluster's name in the control plane."
  type        = string
}

variable "module" {
  description = "The module that clients use, and the TCP ports of its service."
  type        = object({ name = string, ports = list(number) })
}

variable "clients" {
  description = "Address ranges that may use the service."
  type        = list(string)
}

variable "control_plane" {
  description = "What its stack printed as ForClusters, with caFingerprint (docs/guides/deploy.md)."
  type = object({
    url           = string
    caFingerprint = string
    agent         = object({ url = string, sha256 = string })
    addressRoles  = list(string)
  })
}

variable "aws_account" {
  description = "The account that the control plane runs in."
  type        = string
}

variable "address_permissions" {
  description = "includedPermissions of `mirrorfarm address permissions`."
  type        = list(string)
}
