/** Faults in the services and resources of a node's own operating system. */
import { expect } from "vitest";
import { agentProcessId, dataProcessId } from "../../../lab/agent-process.ts";
import { must, run } from "../../../lab/command.ts";
import { copyProgram } from "../../../site/program.ts";
import { eventually } from "../../../site/use-site.ts";
import type { DependencyFault } from "./dependency-fault.ts";
import { waitForState } from "./events.ts";

type FaultSteps = Pick<DependencyFault, "inject" | "repair">;

const onNode = (inject: string, repair: string): FaultSteps => ({
  inject: ({ site, node }) => site.on(node, inject),
  repair: ({ site, node }) => site.on(node, repair),
});

const stopped = (units: string): FaultSteps =>
  onNode(`systemctl stop ${units}`, `systemctl reset-failed; systemctl start ${units}`);

const stalled = (unit: string, nextCommand = ""): FaultSteps =>
  onNode(
    `systemctl start ${unit}; systemctl kill -s STOP ${unit}; ${nextCommand}`,
    `systemctl kill -s CONT ${unit}`,
  );

/** Fills the service's log socket, as hours of logging would: pidfd_open(2), pidfd_getfd(2). */
const FILL_LOG = `perl -MSocket -e 'open LOG, ">&=", syscall(438, syscall(434, 0 + shift, 0), 2, 0) or die $!;
  1 while send LOG, " " x 4000 . "\\n", MSG_DONTWAIT' $(systemctl show -P MainPID mirrorfarm)`;

/** Replaces programs with a script, until the repair. */
const replaced = (programs: string, script: string): FaultSteps =>
  onNode(
    `printf '#!/bin/sh\\n${script}\\n' >/tmp/broken; chmod +x /tmp/broken
    for path in $(which ${programs}); do mount --bind /tmp/broken $path; done`,
    `umount --lazy $(which ${programs})`,
  );

function withoutDescriptors(processId: typeof agentProcessId): FaultSteps {
  let pidArguments: string[] = [];
  let limit = "";
  return {
    async inject({ site, node }) {
      pidArguments = ["--pid", `${processId(site.machine(node))}`];
      limit = await must("prlimit", [...pidArguments, "--nofile", "--noheadings", "--output=SOFT"]);
      // 16 is below the first free descriptor. A lower limit would make poll(2) reject its entries.
      await must("prlimit", [...pidArguments, "--nofile=16:"]);
    },
    async repair({ site, node }) {
      if (pidArguments.includes(`${processId(site.machine(node))}`))
        await run("prlimit", [...pidArguments, `--nofile=${limit.trim()}:`]);
    },
  };
}

export const MACHINE_FAULTS: readonly DependencyFault[] = [
  {
    name: "journald stalled",
    ...stalled("systemd-journald", FILL_LOG),
    statusMessage: /journald/,
  },
  // This must follow the stall, which needs the original log socket that all processes share.
  {
    name: "journald stopped",
    ...stopped("systemd-journald{.socket,-dev-log.socket,.service}"),
    statusMessage: /journald/,
  },
  { name: "D-Bus stopped", ...stopped("dbus.socket dbus.service"), statusMessage: null },
  { name: "D-Bus stalled", ...stalled("dbus"), statusMessage: null },
  {
    name: "account lookups hanging",
    ...replaced("getent", "exec timeout 60 sleep 61"),
    statusMessage: null,
  },
  {
    name: "network tools hanging",
    ...replaced("nft ss ip", "exec sleep 60"),
    statusMessage: /nft timed out/,
    events: ["primary lost", "agent reloaded"],
  },
  {
    name: "/run and /tmp full",
    ...onNode(
      "for path in /run /tmp; do mount -o remount,size=$(($(df --output=used $path | tail -1) + 64))k $path; head -c 1M /dev/zero >$path/filler || true; done",
      "for path in /run /tmp; do rm $path/filler; mount -o remount,size=50% $path; done",
    ),
    statusMessage: null,
  },
  { name: "agent out of descriptors", ...withoutDescriptors(agentProcessId), statusMessage: null },
  {
    name: "secondary's agent reloaded for lack of descriptors",
    async inject(testCase) {
      const { site, node } = testCase;
      const agent = () => agentProcessId(site.machine(node));
      const earlier = { agent: agent(), length: site.journal(node).length };
      await withoutDescriptors(agentProcessId).inject(testCase);
      // The agent would do this itself within a second, unless another call ended it first.
      await run("kill", ["-HUP", `${earlier.agent}`]);
      await eventually(() => agent() ?? earlier.agent).not.toBe(earlier.agent);
      await waitForState(site, node, "SECOND");
      expect(site.journal(node).slice(earlier.length)).not.toMatch(/SECOND to WAIT|out of sync/);
    },
    // The new agent has the guard's limit.
    repair: async () => undefined,
    statusMessage: null,
    events: ["primary lost"],
  },
  {
    name: "data process out of descriptors",
    ...withoutDescriptors(dataProcessId),
    statusMessage: /data process \d+ uses .* file descriptors/,
    events: ["secondary lost", "agent reloaded"],
    releaseEvents: ["secondary lost"],
  },
  {
    name: "secondary's data process out of descriptors",
    ...withoutDescriptors(dataProcessId),
    statusMessage: null,
    events: ["primary lost"],
  },
  {
    name: "listeners full of idle connections",
    async inject({ site, node }) {
      const source = new URL("idle-connections-main.ts", import.meta.url);
      const program = await copyProgram(site, "control", source);
      const ports = "10.77.0.{11,12}:{7401,7410,9010}";
      await site.on("control", `systemd-run --collect --unit idle ${program} 220 ${ports}`);
      const connectionCount = () =>
        site.on(node, "ss -Htn state established sport 9010 | wc -l").then(Number);
      await eventually(connectionCount).toBeGreaterThanOrEqual(200);
      // A load balancer's health check must still get an answer.
      await site.on("client", `curl -sS ${site.lab.network.address(node)}:9010`);
    },
    repair: ({ site }) => site.on("control", "systemctl stop idle"),
    statusMessage: null,
  },
];
