/** Finds the target groups that have an instance, by its ID or by its address. */
import {
  DescribeLoadBalancersCommand,
  DescribeTargetHealthCommand,
  paginateDescribeTargetGroups,
  type TargetGroup,
} from "@aws-sdk/client-elastic-load-balancing-v2";
import type { AwsClients } from "../../operate/aws-clients.ts";
import { lostBalancer } from "../obstacles.ts";
import type { Server } from "../server.ts";
import type { Obstacle } from "../vm-cloud.ts";
import { balancerClient } from "./balancer-client.ts";

type Membership = Server["balancers"][number] & {
  readonly group: TargetGroup;
  readonly state: string | undefined;
};

export type Balancers = {
  readonly balancers: Server["balancers"];
  /** The zones that each load balancer serves. It sends nothing to a target in another. */
  readonly zones: readonly (readonly string[])[];
  /** The load balancers' own. */
  readonly securityGroups: readonly string[];
  readonly obstacles: readonly Obstacle[];
};

/** Why the nodes cannot replace the target; null if they can. */
function causeOf({ group, port, state }: Membership): string | null {
  // Without a healthy target, a load balancer sends to all, and so to the standby.
  if (state?.startsWith("unhealthy") || state === "unavailable")
    return "it passes no health check there";
  // An Auto Scaling group registers its instance with the target group's port.
  const hasOwnPort = group.TargetType === "instance" && port !== group.Port;
  return hasOwnPort ? `it has the port ${port} instead of ${group.Port}` : null;
}

export async function readBalancers(
  aws: AwsClients,
  vpcId: string,
  targets: readonly string[],
): Promise<Balancers> {
  const client = balancerClient(aws);
  const found: Membership[] = [];
  for await (const { TargetGroups = [] } of paginateDescribeTargetGroups({ client }, {})) {
    for (const group of TargetGroups.filter(({ VpcId }) => VpcId === vpcId)) {
      const id = group.TargetGroupArn ?? "";
      const health = await client.send(new DescribeTargetHealthCommand({ TargetGroupArn: id }));
      for (const { Target, TargetHealth } of health.TargetHealthDescriptions ?? []) {
        if (targets.includes(Target?.Id ?? "") && TargetHealth?.State !== "draining")
          found.push({
            id,
            target: Target?.Id ?? "",
            port: Target?.Port,
            group,
            state: TargetHealth?.State,
          });
      }
    }
  }
  const kept = found.filter((one) => causeOf(one) === null);
  const arns = [...new Set(kept.flatMap(({ group }) => group.LoadBalancerArns ?? []))];
  const described = await Promise.all(
    arns.map((arn) => client.send(new DescribeLoadBalancersCommand({ LoadBalancerArns: [arn] }))),
  );
  const all = described.flatMap(({ LoadBalancers = [] }) => LoadBalancers);
  return {
    balancers: kept.map(({ id, target, port }) => ({ id, target, port })),
    zones: all.map(({ AvailabilityZones = [] }) => AvailabilityZones.map((z) => z.ZoneName ?? "")),
    securityGroups: all.flatMap(({ SecurityGroups = [] }) => SecurityGroups),
    obstacles: found.flatMap((one) => {
      const cause = causeOf(one);
      return cause === null ? [] : lostBalancer(`${one.group.TargetGroupName}`, cause);
    }),
  };
}
