import { expect, test } from "vitest";
import { parseUserConfig } from "../module/parse-user-config.ts";
import { applicationEvidence, applicationStatus } from "./application-status.ts";

test.each([
  ["noaction", "init", null, "up"],
  ["noaction", "down", null, "failed"],
  ["noaction", "init", "start_both exited 1", "failed"],
  ["restart", "init", null, "starting"],
])(
  "a custom checker with action %s and status %s, start error %s: %s",
  (action, status, startError, kind) => {
    const parsed = parseUserConfig(`<safe><service mode="light"><user/>
    <check><custom ident="app" when="both" exec="check" action="${action}"/></check></service></safe>`);
    if (!parsed.ok) throw new Error(JSON.stringify(parsed));
    const checkers = applicationEvidence(parsed.value.config, "UP", (name) => ({
      name,
      status,
      detail: "",
    }));
    expect(applicationStatus({ state: "UP", runsScripts: false, checkers, startError }).kind).toBe(
      kind,
    );
  },
);
