import { expect, test } from "vitest";
import { failed, passed } from "../../node-agent/cluster/checks/check.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { checkNewAgent } from "./node-check.ts";

test.each([
  ["a slow agent has time to start and then to connect", 90, 120, "connected", 120],
  ["a blocked port is reported before the start timeout", 0, Infinity, "blocked", 60],
  ["an agent that never starts is reported", Infinity, Infinity, "no agent", 120],
])("join: %s", async (_, startsAt, connectsAt, text, endsAt) => {
  let seconds = 0;
  const checkPorts = async () => {
    seconds += 30;
    if (seconds < startsAt) throw new CliError(EXIT.unreachable, "no agent");
    return [seconds < connectsAt ? failed("blocked", "open the port") : passed("connected")];
  };
  const terminal = {
    signal: new AbortController().signal,
    nowMs: () => seconds * 1000,
  };
  expect(await checkNewAgent({ checkPorts }, terminal)).toMatchObject([{ text }]);
  expect(seconds).toBe(endsAt);
});
