/** Accepted findings of cdk-nag (AwsSolutions). Any other finding fails the synthesis. */
import { type Stack, Validations } from "aws-cdk-lib";
import { AwsSolutionsChecks } from "cdk-nag";

export interface Accepted {
  /** Matches the construct's path within its stack. */
  readonly at: RegExp;
  /** Matches the rule id, including any finding detail. */
  readonly findings: RegExp;
  readonly why: string;
}

/** The CDK's custom resource that copies files to S3. */
const FILE_COPIER = /^Custom::CDKBucketDeployment/;

export const CONTROL_PLANE_FINDINGS: readonly Accepted[] = [
  {
    at: /^Push\//,
    findings: /-APIG[14]$/,
    why: "The vote function verifies the node's signature on each handshake, and messages carry no data.",
  },
  {
    at: /\/Role\/DefaultPolicy/,
    findings: /-IAM5\[Resource::.*\/@connections\/\*\]$/,
    why: "API Gateway assigns connection ids at run time.",
  },
  {
    at: /^Door\/(Pages|Distribution)/,
    findings: /-(S1|CFR3)$/,
    why: "Unauthenticated content is static. The audit log records sign-ins and changes.",
  },
  {
    at: FILE_COPIER,
    findings: /-(IAM4|IAM5|L1)\b/,
    why: "Made by the CDK, which runs it while a deployment lasts; it reaches the stack's own buckets only.",
  },
  {
    at: /^SchedulerRoleForTarget/,
    findings: /-IAM5\[Resource::<.*\.Arn>:\*\]/,
    why: "Made by the CDK: all versions of the one function that the schedule calls.",
  },
  {
    at: /^Addresses\/Policy/,
    findings: /-IAM5\[Resource::(\*|arn:.*)\]$/,
    why: "Reads and tokens have no resource-level permissions. Writes name resources by ID, and each cluster's role has its own trust policy.",
  },
  {
    at: /^Door\/Distribution/,
    findings: /-CFR1$/,
    why: "Users and nodes may be in any country.",
  },
  {
    at: /^Door\/Distribution/,
    findings: /-CFR2$/,
    why: "Every request is signed by a node or carries a user's credentials. WAF would cost more than the rest of the stack; attach it if required.",
  },
  {
    at: /^Door\/Distribution/,
    findings: /-CFR4$/,
    why: "CloudFront's own name has a fixed policy; with `domain` in the deployment TLS 1.2 is the minimum.",
  },
];

/** For the resources of `MirrorfarmCluster`, in any stack. */
export const CLUSTER_FINDINGS: readonly Accepted[] = [
  {
    at: /\/node\d+\/Role\/DefaultPolicy\/Resource$/,
    findings: /-IAM5\[Resource::arn:.*:instance\/\*\]$/,
    why: "A replacement's instance ID is not known in advance; a tag condition limits it to this node.",
  },
  {
    at: /\/node\d+\/Role\/DefaultPolicy\/Resource$/,
    findings: /-IAM5\[Resource::arn:.*:key\/\*\]$/,
    why: "The account's default EBS key can change. Only EC2 may use it, and the role may only attach its own volume.",
  },
  {
    at: /\/AddressRights\/Resource$/,
    findings: /-IAM5\[Resource::(\*|arn:.*)\]$/,
    why: "Reads have no resource-level permissions. Writes name resources by ID; only the account is a wildcard.",
  },
  {
    at: /\/node\d+\/Group$/,
    findings: /-AS3$/,
    why: "The control plane reports lost and replaced instances.",
  },
  {
    at: /\/(Nodes|Own)\/Resource$/,
    findings: /-EC23$/,
    why: "The rule cannot read a range that is known after the deployment only: it is the VPC's own.",
  },
  {
    at: /\/Balancer\/Balancer\/Resource$/,
    findings: /-ELB2$/,
    why: "A Network Load Balancer logs TLS listeners only, and this one passes TCP on.",
  },
];

const checks = new AwsSolutionsChecks();

/** Call once the stack is complete. Returns the entries that matched no finding. */
export function acceptFindings(stack: Stack, acceptances: readonly Accepted[]): readonly string[] {
  const used = new Set<Accepted>();
  for (const { ruleName, violatingResources } of checks.validateScope(stack).violations) {
    for (const { constructPath = "" } of violatingResources) {
      const path = constructPath.slice(stack.node.path.length + 1);
      const accepted = acceptances.find(
        ({ at, findings }) => at.test(path) && findings.test(ruleName),
      );
      if (accepted === undefined) continue;
      used.add(accepted);
      const found = stack.node.findAll().find(({ node }) => node.path === constructPath);
      Validations.of(found ?? stack).acknowledge({ id: ruleName, reason: accepted.why });
    }
  }
  return acceptances
    .filter((entry) => !used.has(entry))
    .map(({ at, findings }) => `${at} ${findings}`);
}
