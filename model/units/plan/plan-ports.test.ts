import { expect, test } from "vitest";
import { checkStandbyPorts } from "./plan-ports.ts";

test.each([
  ["10.0.0.51", "tcp", "10.0.0.52", 0],
  ["0.0.0.0", "udp", "0.0.0.0", 0],
  ["0.0.0.0", "tcp", "fd00::52", 0],
  ["0.0.0.0", "tcp", "10.0.0.52", 1],
  ["fd00::51", "tcp", "*", 1],
] as const)(
  "TCP on %s beside the standby's %s on %s gives %i warnings",
  (own, protocol, address, count) => {
    const listener = {
      protocol: "tcp",
      address: own,
      port: 80,
      by: "shop",
      isConfigured: true,
    } as const;
    const survey = { listeners: [{ ...listener, protocol, address }] };
    expect(checkStandbyPorts({ listeners: [listener] }, survey, "node2")).toHaveLength(count);
  },
);
