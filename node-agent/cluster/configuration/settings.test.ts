import { expect, test } from "vitest";
import { DEFAULT_PORTS, readSettings } from "./settings.ts";

test("without arguments an agent has the documented ports and folder", () => {
  expect(readSettings([])).toEqual({
    ok: true,
    value: {
      stateDirectory: "/var/lib/mirrorfarm",
      bindAddresses: new Map(),
      machineId: null,
      platform: "auto",
      linkPort: DEFAULT_PORTS.link,
      heartbeatPort: DEFAULT_PORTS.heartbeat,
      farmPort: DEFAULT_PORTS.farm,
      replicationPort: DEFAULT_PORTS.replication,
      probe: { host: "0.0.0.0", port: DEFAULT_PORTS.probe },
      hasMetrics: true,
      isPreloaded: false,
      isPlayground: false,
    },
  });
});

test("--bind sets addresses by network, and --probe off disables the probe", () => {
  const read = readSettings(["--bind", "a=127.0.0.2", "--bind=b=::1", "--probe", "off"]);
  const bindAddresses = new Map([
    ["a", "127.0.0.2"],
    ["b", "::1"],
  ]);
  expect(read).toMatchObject({ ok: true, value: { bindAddresses, probe: null } });
});

test.each([
  [["--link-port", "0"], 'invalid port "0" in --link-port'],
  [["--heartbeat-port", "65536"], "invalid port"],
  [["--replication-port", "1e3"], "invalid port"],
  [["--bind", "127.0.0.1"], "expected NETWORK=ADDRESS"],
  [["--probe", "7400"], "expected ADDRESS:PORT"],
  [["--probe", "0.0.0.0:70000"], "expected ADDRESS:PORT"],
  [["--machine", "two words"], "--machine two words"],
  [["--platform", "oracle"], "use auto, none, aws, azure or gcp"],
  [["--nonsense"], "--nonsense"],
])("%j is refused with the usage", (args, text) => {
  const read = readSettings(args);
  expect(read.ok ? "" : read.error).toContain(text);
  expect(read.ok ? "" : read.error).toContain("usage: mirrorfarm agent");
});
