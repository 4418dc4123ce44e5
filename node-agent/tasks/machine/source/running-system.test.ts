import { expect, test } from "vitest";
import { listener } from "#model/testing/machine-plan.ts";
import { findResolvers } from "./running-system.ts";

test("a local name server behind systemd-resolved counts as the node's resolver", () => {
  const files = new Map([
    ["/etc/resolv.conf", "nameserver 127.0.0.53\n"],
    ["/run/systemd/resolve/resolv.conf", "nameserver 127.0.0.1\n"],
  ]);
  const listeners = [
    listener("unbound.service", 53, "127.0.0.1"),
    listener("nsd.service", 53, "192.0.2.1"),
  ];
  expect(findResolvers(listeners, (path) => files.get(path) ?? "")).toEqual(["unbound.service"]);
});
