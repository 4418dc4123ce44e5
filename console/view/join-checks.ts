/** The checks of a node that is being added, and of the form that adds it. Pure. */
import * as z from "zod/mini";
import type { TokenAnswer } from "#model/contract/access/enrolment.ts";
import { Address, NodeName } from "#model/contract/common.ts";
import type { NodeView } from "#model/contract/status/snapshot.ts";
import { isLoopbackHost } from "#model/shared/hosts.ts";
import { fieldError } from "./form-text.ts";
import { durationText } from "./format.ts";
import { linkText } from "./node-status.ts";

const CLOCK_WARNING_MS = 5_000;

export interface JoinCheck {
  readonly outcome: "success" | "warning" | "error" | "pending";
  readonly text: string;
  readonly fix?: string | undefined;
}

/** Lists only the checks that the node's reports can confirm. */
export function joinChecks(node: NodeView, isStale: boolean): readonly JoinCheck[] {
  if (isStale) return [{ outcome: "pending", text: "Unknown: the control plane is unreachable" }];
  if (!node.enrolled) return [{ outcome: "pending", text: "Waiting for the node to join" }];
  const joined: JoinCheck = { outcome: "success", text: "Joined" };
  const fix = `On ${node.id}, run: systemctl status mirrorfarm`;
  if (node.lastReportAtMs === null) {
    return [joined, { outcome: "pending", text: "Waiting for the agent's first report", fix }];
  }
  if (node.silent) return [joined, { outcome: "error", text: "The agent is not reporting", fix }];
  return [
    joined,
    { outcome: "success", text: `Agent ${node.agentVersion} is reporting` },
    clockCheck(node.clockOffsetMs),
    ...node.links.map(
      (link): JoinCheck => ({
        outcome: link.up ? "success" : "error",
        text: `Heartbeats from ${linkText(link)}`,
        fix: link.up ? undefined : `Join ${link.peer}, or run on ${node.id}: mirrorfarm node check`,
      }),
    ),
    ...(node.problems ?? []).map(
      ({ impact, text, remedy }): JoinCheck => ({
        outcome: impact === "none" ? "warning" : "error",
        text,
        fix: remedy,
      }),
    ),
    ...node.warnings.map((text): JoinCheck => ({ outcome: "warning", text })),
  ];
}

function clockCheck(offsetMs: number | null): JoinCheck {
  if (offsetMs === null) return { outcome: "pending", text: "Clock not checked yet" };
  if (Math.abs(offsetMs) <= CLOCK_WARNING_MS)
    return { outcome: "success", text: "Clock is in sync" };
  return {
    outcome: "warning",
    text: `Clock differs from the control plane's by ${durationText(Math.abs(offsetMs))}`,
    fix: "Enable NTP on both: timedatectl set-ntp true",
  };
}

export function nodeNameError(name: string, nodes: readonly NodeView[]): string | null {
  return nodes.some(({ id, enrolled }) => id === name && enrolled)
    ? `${name} has already joined. To replace its machine, run mirrorfarm node replace ${name}.`
    : fieldError(NodeName, name);
}

const IpAddress = z.union([z.ipv4(), z.ipv6()]);

/** `others` are the cluster's other nodes. */
export function addressError(address: string, others: readonly NodeView[]): string | null {
  if (/^[\d.]+$|[:/]/.test(address) && !IpAddress.safeParse(address.split("%")[0]).success) {
    return "Enter an IP address or DNS name without a port or prefix length, such as 10.0.0.11.";
  }
  const owner = others.find(({ addresses }) => Object.values(addresses).includes(address));
  return owner === undefined ? fieldError(Address, address) : `${owner.id} has this address.`;
}

/** A machine that began on one node has declared its standby, without an address. `used` names have a join line. */
export function nextNodeName(
  nodes: readonly Pick<NodeView, "id" | "enrolled" | "addresses">[],
  used: readonly string[] = [],
): string {
  const vacant = nodes.find(
    ({ id, enrolled, addresses }) =>
      !enrolled && Object.keys(addresses).length === 0 && !used.includes(id),
  );
  if (vacant !== undefined) return vacant.id;
  const taken = [...nodes.map(({ id }) => id), ...used];
  let number = 1;
  while (taken.includes(`node${number}`)) number += 1;
  return `node${number}`;
}

/** Null if the node could not reach the control plane, which listens on loopback only. */
export function joinLine(token: TokenAnswer, node: NodeView): string | null {
  const manual = `echo ${token.token} | mirrorfarm join --url ${token.agentUrl} --node ${token.node}`;
  if (!isLoopbackHost(new URL(token.agentUrl).hostname)) return token.joinCommand ?? manual;
  const addresses = Object.values(node.addresses);
  return addresses.length > 0 && addresses.every(isLoopbackHost) ? manual : null;
}
