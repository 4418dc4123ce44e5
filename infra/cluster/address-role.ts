import { Annotations, Aws, CfnOutput } from "aws-cdk-lib";
import { AccountPrincipal, Policy, Role } from "aws-cdk-lib/aws-iam";
import type { Construct } from "constructs";
import {
  CLUSTER_ROLE_PATH,
  externalIdOf,
} from "../../functions/addresses/drivers/aws/cluster-role.ts";
import type { AddressDriverConfig } from "./addresses.ts";

export interface ControlPlaneRoles {
  /** Names of the control plane's roles that move addresses. */
  readonly addressRoles: readonly string[];
  /** The control plane's AWS account. Release 0.1.0 does not output it, and cannot assume roles. */
  readonly account?: string | undefined;
}

/** Creates the role that moves this cluster's address, and returns the driver's settings. */
export function createAddressRole(
  scope: Construct,
  cluster: string,
  { account, addressRoles }: ControlPlaneRoles,
  { settings, policyStatements }: AddressDriverConfig,
): object {
  if (addressRoles.length === 0) return settings;
  const owner = account ?? Aws.ACCOUNT_ID;
  // IAM binds a role that is named as a principal to its unique ID, which a recreated role lacks.
  const principal = new AccountPrincipal(owner).withConditions({
    StringEquals: { "sts:ExternalId": externalIdOf(cluster) },
    ArnEquals: {
      "aws:PrincipalArn": addressRoles.map(
        (name) => `arn:${Aws.PARTITION}:iam::${owner}:role/${name}`,
      ),
    },
  });
  const role = new Role(scope, "AddressRole", {
    path: CLUSTER_ROLE_PATH,
    description: `Mirrorfarm: lets the control plane move the address of ${cluster}`,
    assumedBy: principal,
  });
  new CfnOutput(scope, "AddressRoleArn", { value: role.roleArn });
  const policy = new Policy(scope, "AddressRights", {
    // Inline policies of one name overwrite each other on a shared role.
    policyName: `mirrorfarm-${cluster}`,
    roles: [role],
    statements: [...policyStatements],
  });
  if (account !== undefined) return { ...settings, roleArn: role.roleArn };
  // Stacks of release 0.1.0 rely on the shared roles, so an update must keep their permissions.
  for (const name of addressRoles) {
    policy.attachToRole(Role.fromRoleName(scope, `Mover-${name}`, name));
  }
  Annotations.of(scope).addInfoV2(
    "mirrorfarm:sharedRoles",
    'controlPlane.account is not set, so this cluster adds its permissions to the control plane\'s roles, which hold about 20 clusters. See "Shared AWS roles" in CHANGELOG.md.',
  );
  return settings;
}
