/** The input and the output of a cluster's CDK stack or Terraform configuration. Neither holds a secret. */
import * as z from "zod/mini";
import { MachineRule } from "../access/attested-join.ts";
import {
  Address,
  ClusterName,
  ModuleName,
  NODES_MAX,
  NodeName,
  Pem,
  Sha256Hex,
  Word,
} from "../common.ts";
import { AddressDriverKind, AddressSettings, Endpoint } from "./configuration.ts";

const AgentPackage = z.object({ url: z.string(), sha256: Sha256Hex });

/** `GET /v1/provisioning`, and the file `control-plane.json`. */
export const Provisioning = z.object({
  /** The endpoint for agents. */
  url: z.string(),
  caFingerprint: Sha256Hex,
  /** Present if the endpoint's certificate is issued by the cluster CA. */
  caCertificate: z.optional(Pem),
  /** For x64 Ubuntu; absent if the control plane has no such package. */
  agent: z.optional(AgentPackage),
  agents: z.object({ x64: z.optional(AgentPackage), arm64: z.optional(AgentPackage) }),
  /** The IAM roles that check and move addresses; empty if the control plane is self-hosted. */
  addressRoles: z.array(z.string()),
  account: z.optional(z.string()),
  region: z.optional(z.string()),
});
export type Provisioning = z.infer<typeof Provisioning>;
export type AwsIdentity = Pick<Provisioning, "addressRoles" | "account" | "region">;

const RegisteredModule = z.object({
  name: ModuleName,
  ports: z.array(z.int()),
  template: z.nullish(Word),
});

/** The stack output that `mirrorfarm cluster register` reads. */
export const Registration = z.object({
  /** The format's version, by which the output is also found among others. */
  mirrorfarmRegistration: z.literal(1),
  cluster: ClusterName,
  nodes: z
    .array(z.object({ id: NodeName, address: Address, machine: MachineRule }))
    .check(z.minLength(1), z.maxLength(NODES_MAX)),
  addressDriver: AddressDriverKind,
  addressSettings: z.nullish(AddressSettings),
  /** Of `module`: the public one, if there is one. */
  endpoint: z.string().check(z.maxLength(300)),
  /** Of all modules. Absent in stacks of release 0.3.0. */
  endpoints: z.optional(z.array(Endpoint)),
  /** Addresses that can become endpoints later. A database's certificate covers them from the start. */
  reservedHosts: z.optional(z.array(z.string().check(z.maxLength(300)))),
  backupUrl: z.nullish(z.string().check(z.maxLength(300))),
  module: RegisteredModule,
  otherModules: z.optional(z.array(RegisteredModule)),
});
export type Registration = z.infer<typeof Registration>;
