import { chmodSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { folderForFile } from "../../../../test/setup/temporary-folder.ts";
import { CALL, DESIRED, OBSERVED } from "../../../testing/driver-call.ts";
import { checkAddressSettings } from "../cloud-drivers.ts";
import { scriptDriver } from "./script-driver.ts";

const desired = { ...DESIRED, nodeAddress: "10.0.0.2" };
const SETTINGS = { script: "mine", modules: { shop: { address: "10.0.0.50", token: "hunter2" } } };

const folder = folderForFile("script-driver-");

function driver(body: string, mode = 0o755) {
  const path = join(folder, "script");
  writeFileSync(path, `#!/bin/sh\n${body}\n`);
  chmodSync(path, mode);
  return scriptDriver(SETTINGS, new Map([["mine", path]]));
}

describe("an address script", () => {
  test("receives the desired state but not the control plane's environment", async () => {
    process.env["OF_THE_CONTROL_PLANE"] = "secret";
    const capture = join(folder, "input");
    const body = `cat > ${capture}; env >> ${capture}; echo '{"kind":"agrees","address":null,"text":"'$1'"}'`;
    const observed = await driver(body).observe(desired, CALL);
    expect(observed).toEqual({ kind: "agrees", address: null, text: "observe" });
    const text = readFileSync(capture, "utf8");
    expect(text).toContain(JSON.stringify({ ...desired, settings: SETTINGS.modules.shop }));
    expect(text).not.toContain("secret");
  });

  test.each([
    ["exit 75", "retry"],
    ["exit 77", "auth"],
    ["exit 78", "config"],
    ["exit 1", "unknown"],
    ["echo no JSON", "config"],
    [`echo '{"kind":"wait","text":"soon"}'`, "wait"],
    [`echo '{"kind":"done","text":"moved"}'`, "done"],
  ])("whose step runs `%s` has the outcome %s", async (body, expected) => {
    expect((await driver(body).step(desired, CALL, OBSERVED)).kind).toBe(expected);
  });

  test.each([
    "echo refused hunter2 >&2; exit 1",
    `echo '{"kind":"auth","text":"refused hunter2"}'`,
  ])("that runs `%s` does not reveal its token", async (body) => {
    expect((await driver(body).step(desired, CALL, OBSERVED)).text).toContain("refused [redacted]");
  });

  test("is killed with its children on abort, and the outcome is unknown", async () => {
    const late = join(folder, "late");
    const controller = new AbortController();
    const call = {
      signal: controller.signal,
      request: <T>(send: (signal: AbortSignal) => Promise<T>) => send(controller.signal),
      pause: async () => undefined,
    };
    const body = `(sleep 0.5; touch ${late}) & touch ${folder}/began; wait`;
    const step = driver(body).step(desired, call, OBSERVED);
    while (!existsSync(join(folder, "began"))) await new Promise((end) => setTimeout(end, 5));
    controller.abort();
    expect((await step).kind).toBe("unknown");
    await new Promise((end) => setTimeout(end, 700));
    expect(existsSync(late)).toBe(false);
  });

  test("runs only if it is registered on the host and not writable by others", async () => {
    const unregistered = await scriptDriver(SETTINGS, new Map()).observe(desired, CALL);
    expect(unregistered.problem).toMatchObject({ kind: "config" });
    expect(unregistered.text).toContain("--address-script mine=PATH");
    const worldWritable = await driver("touch harm", 0o777).observe(desired, CALL);
    expect(worldWritable.text).toContain("writable by other users");
    const path = { script: "/tmp/harm", modules: {} };
    expect(checkAddressSettings("script", path, [])[0]?.text).toContain(
      "expected a name, not a path",
    );
  });
});
