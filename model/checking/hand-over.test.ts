import { expect, test } from "vitest";
import { MACHINE_STOPPED } from "../machine/machine-status.ts";
import { parseUserConfig } from "../module/parse-user-config.ts";
import { mayHandOverHelp } from "./hand-over.ts";

test.each([
  [
    "a machine that was powered off",
    "MACHINE_IMAGE",
    "on",
    `${MACHINE_STOPPED}: see the journal`,
    false,
  ],
  ["a machine with a disk error", "MACHINE_IMAGE", "on", "read-only", true],
  ["a service", "OTHER", "on", "not active", true],
  ["a service without failover", "OTHER", "off", "not active", false],
])("%s is handed over only if that may help", (_name, variable, failover, detail, expected) => {
  const parsed = parseUserConfig(`<safe><service mode="mirror" failover="${failover}">
    <heart><heartbeat name="default"/></heart><rfs><replicated dir="/data"/></rfs>
    <user><var name="${variable}" value="/data/root.img"/></user></service></safe>`);
  expect(parsed.ok && mayHandOverHelp(parsed.value.config, [detail])).toBe(expected);
  expect(parsed.ok).toBe(true);
});
