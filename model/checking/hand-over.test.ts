import { expect, test } from "vitest";
import { parseUserConfig } from "../module/parse-user-config.ts";
import { mayHandOverHelp } from "./hand-over.ts";

test.each([
  ["a machine that was powered off", "on", { isPoweredOff: true }, false],
  ["a service", "on", {}, true],
  ["a service without failover", "off", {}, false],
] as const)("%s is handed over only if that may help", (_name, failover, failure, expected) => {
  const parsed = parseUserConfig(`<safe><service mode="mirror" failover="${failover}">
    <heart><heartbeat name="default"/></heart><rfs><replicated dir="/data"/></rfs></service></safe>`);
  expect(parsed.ok && mayHandOverHelp(parsed.value.config, [failure])).toBe(expected);
  expect(parsed.ok).toBe(true);
});
