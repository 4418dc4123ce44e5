variable "subscription" { type = string }
variable "resource_group" { type = string }
variable "location" { type = string }

variable "zones" {
  description = "One node in each, as [\"1\", \"2\"]."
  type        = list(string)
  validation {
    condition     = length(var.zones) >= 2
    error_message = "A cluster has two nodes at least."
  }
}

variable "subnet" {
  description = "Id of the subnet that the nodes are in. They need a way out to the control plane (a NAT gateway)."
  type        = string
}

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

variable "ssh_key" {
  description = "Azure wants one for every machine."
  type        = string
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

variable "aws" {
  description = "The account that the control plane runs in, and the issuer that `aws iam enable-outbound-web-identity-federation` printed."
  type        = object({ account = string, issuer = string })
}

variable "address_actions" {
  description = "Actions of `mirrorfarm address permissions`."
  type        = list(string)
}
