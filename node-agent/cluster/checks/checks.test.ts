import { expect, test } from "vitest";
import { checkClock, checkFuse, checkKernel, withSystemPath } from "./host-checks.ts";
import { blockedPorts, describePorts, type PeerProbeResults, type Probes } from "./port-results.ts";

test("an old kernel, a wrong clock and a missing FUSE device are reported", () => {
  const kernels = ["4.18.0-553.el8", "5.4.0", "5.10.0", "6.1-rc1"].map(checkKernel);
  expect(kernels.map(({ outcome }) => outcome)).toEqual(["failed", "failed", "ok", "ok"]);
  const clocks = [900, 60_000, Number.NaN, -400_000].map(checkClock);
  expect(clocks.map(({ outcome }) => outcome)).toEqual(["ok", "warning", "warning", "failed"]);
  expect(clocks[3]?.text).toContain("400 s behind");
  expect(checkFuse("/nonexistent/fuse").fix).toContain("modprobe fuse");
});

test("a shell without /usr/local/sbin finds the same programs as the agent's service", () => {
  const PATH = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
  expect(withSystemPath({ PATH })).toEqual({ PATH: `/usr/local/sbin:${PATH}` });
  const merged = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin";
  expect(withSystemPath({ PATH: merged })).toEqual({ PATH: `${merged}:/sbin:/bin` });
});

const GOOD: Probes = {
  linkPort: "open",
  replicationPort: "open",
  heartbeatPort: "silent",
  farmPort: "closed",
};
const IDLE: Probes = { ...GOOD, linkPort: "closed", replicationPort: "closed" };
const FACTS: PeerProbeResults = {
  self: "a",
  peer: "b",
  ports: { linkPort: 1, heartbeatPort: 2, farmPort: 3, replicationPort: 10 },
  hasModules: false,
  outbound: { ...GOOD, linkPort: "closed" },
  inbound: GOOD,
  hasHeartbeats: true,
  heard: "now",
};
const WITH_MODULE = { hasModules: true, inbound: null };
const UNCHECKED = "warning ports from b not checked";

test.each<[string, Partial<PeerProbeResults>]>([
  ["", {}],
  ["failed b -> a: TCP 10 is closed", { inbound: { ...GOOD, replicationPort: "closed" } }],
  ["failed a -> b: TCP 1 is blocked", { outbound: { ...GOOD, linkPort: "blocked" } }],
  ["warning b -> a: UDP 3 may be blocked", { inbound: { ...GOOD, farmPort: "silent" } }],
  ["failed no heartbeats to and from b: UDP 2", { hasHeartbeats: false }],
  [UNCHECKED, WITH_MODULE],
  [
    "warning ports not checked: no agent answers on b",
    { outbound: IDLE, inbound: null, hasHeartbeats: false, heard: "never" },
  ],
  [
    "failed no agent answers on b",
    { ...WITH_MODULE, outbound: IDLE, hasHeartbeats: false, heard: "earlier" },
  ],
  [
    `${UNCHECKED},failed no heartbeats to and from b: UDP 2`,
    { ...WITH_MODULE, hasHeartbeats: false, heard: "earlier" },
  ],
  [
    `${UNCHECKED},failed no heartbeats to and from b: UDP 2`,
    { ...WITH_MODULE, outbound: IDLE, hasHeartbeats: false },
  ],
  [
    `warning a -> b: UDP 2 may be blocked,${UNCHECKED}`,
    { ...WITH_MODULE, hasHeartbeats: null, heard: "never" },
  ],
])("the probe results produce the finding %j", (expected, facts) => {
  const problems = describePorts({ ...FACTS, ...facts }).filter(({ outcome }) => outcome !== "ok");
  expect(problems.map(({ outcome, text }) => `${outcome} ${text}`).join()).toBe(expected);
});

test.each<[Partial<Probes>, string[]]>([
  [{ heartbeatPort: "open" }, []],
  [{ heartbeatPort: "closed" }, []],
  [{ heartbeatPort: "silent", farmPort: "silent" }, []],
  [{ heartbeatPort: "silent", farmPort: "open" }, []],
  [{ heartbeatPort: "silent", farmPort: "closed" }, ["UDP 2"]],
  [{ heartbeatPort: "blocked", replicationPort: "blocked" }, ["TCP 10", "UDP 2"]],
])("the probes %j prove that %j are blocked", (probes, expected) => {
  expect(blockedPorts({ ...IDLE, ...probes }, FACTS.ports, true)).toEqual(expected);
});
