/**
 * Runs the real playground on free ports and operates its page in a browser. No shop order may be lost,
 * and nothing may be left behind.
 */

import { execFileSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { IS_PRIVILEGED } from "../../../node-agent/platform/testing/privileges.ts";
import { folderForTest } from "../../setup/temporary-folder.ts";
import { launch, openPage, problemsOn } from "./browser.ts";
import {
  CAN_RUN,
  leftoversOf,
  NETWORK,
  runPlayground,
  SKIP_NOTE,
  START_MS_MAX,
  stopPlaygrounds,
  waitForExit,
} from "./run-playground.ts";

const STATE_MS_MAX = 30_000;

let browser: Browser;
let folder = "";
beforeAll(async () => {
  if (!CAN_RUN) return;
  browser = await launch();
  folder = join(mkdtempSync(join(tmpdir(), "playground-")), "farm");
  // PostgreSQL runs as its own user.
  chmodSync(join(folder, ".."), 0o755);
});
afterEach(stopPlaygrounds);
afterAll(async () => {
  await browser?.close();
  if (folder !== "") rmSync(join(folder, ".."), { recursive: true, force: true });
});

const startPlayground = (extraArgs: readonly string[] = [], env: NodeJS.ProcessEnv = {}) =>
  runPlayground(folder, ["--network", String(NETWORK), ...extraArgs], env);
const leftovers = () => leftoversOf(folder);

function isListening(url: string): Promise<boolean> {
  const { hostname, port } = new URL(url);
  return new Promise((resolve) => {
    const socket = connect(Number(port), hostname);
    socket.once("connect", () => resolve(true)).once("error", () => resolve(false));
    socket.once("connect", () => socket.destroy());
  });
}

const bounded = { timeout: STATE_MS_MAX } as const;
const press = (page: Page, name: string) => page.getByRole("button", { name }).click(bounded);
const box = (page: Page, id: string) => page.locator(`#${id}`);
const waitForText = (page: Page, id: string, text: string) =>
  box(page, id).getByText(text, { exact: true }).waitFor(bounded);

async function expectNewOrders(page: Page): Promise<void> {
  const before = await acknowledged(page);
  await expect.poll(() => acknowledged(page), bounded).toBeGreaterThan(before);
}
const acknowledged = async (page: Page): Promise<number> =>
  Number((await page.locator("#acknowledged").textContent())?.replace(/\D/g, ""));

/** Waits until the pair is in sync, and returns the serving node. */
async function serving(page: Page): Promise<string> {
  const nodeWith = (text: string) =>
    page.locator("#node1, #node2").filter({ has: page.getByText(text, { exact: true }) });
  await expect.poll(() => nodeWith("in sync").count(), bounded).toBe(1);
  return (await nodeWith("serving clients").getAttribute("id", bounded)) ?? "";
}
const otherThan = (name: string) => (name === "node1" ? "node2" : "node1");

async function injectFaults(page: Page): Promise<void> {
  const first = await serving(page);
  const second = otherThan(first);
  await expectNewOrders(page);
  await press(page, `Kill ${first}`);
  await waitForText(page, first, "✕ dead");
  await waitForText(page, second, "serving clients");
  await page.getByText(`failover from ${first} to ${second}`).waitFor(bounded);
  expect(await page.locator("#marks tr").count()).toBeGreaterThan(3);
  await expectNewOrders(page);
  expect(await problemsOn(page)).toEqual([]);

  await press(page, `Restart ${first}`);
  await waitForText(page, first, "in sync");
  await press(page, "Switch over");
  await waitForText(page, first, "serving clients");
  await page.getByText(`switchover from ${second} to ${first}: `).waitFor(bounded);
  await serving(page);
  await expectNewOrders(page);

  await press(page, "Stop control plane");
  await page.getByText(`The control plane is down. ${first} is serving.`).waitFor(bounded);
  await expectNewOrders(page);
  await page.emulateMedia({ colorScheme: "dark" });
  expect(await problemsOn(page)).toEqual([]);
  await press(page, "Start control plane");
  await waitForText(page, "control", "● up");
  expect(await serving(page)).toBe(first);
  await page.emulateMedia({ colorScheme: "light" });
  await page.setViewportSize({ width: 390, height: 800 });
  expect(await problemsOn(page)).toEqual([]);
}

/** The test takes 40 s on an idle machine. Each wait has its own timeout. */
const TEST_MS_MAX = 240_000;

describe.skipIf(!CAN_RUN)(`the playground${SKIP_NOTE}`, () => {
  test(
    "loses no order during injected faults, and cleans up on exit",
    async () => {
      const running = startPlayground();
      const url = await running.started;
      const { page, context, errors } = await openPage(browser);
      try {
        await page.goto(url);
        await injectFaults(page);
        expect(await acknowledged(page)).toBeGreaterThan(100);
        expect(await page.locator("#lost").isHidden()).toBe(true);
        const found = await page.locator("#counts").textContent();
        expect(found?.replace(/\D+/g, " ").trim()).toMatch(/^([\d ]+) \1$/);
        expect(errors).toEqual([]);
      } finally {
        await context.close();
      }
      // A second playground in the same folder is refused without affecting the first.
      const another = startPlayground();
      expect(await waitForExit(another.child)).toBe(1);
      expect(another.stderr()).toContain(
        `process ${running.child.pid} is already running a playground in`,
      );
      expect(await isListening(url)).toBe(true);
      expect(await waitForExit(running.child, "SIGINT")).toBe(0);
      expect(running.stderr()).toBe("");
      expect(leftovers()).toEqual([]);
      expect(await isListening(url)).toBe(false);
    },
    TEST_MS_MAX,
  );

  test.runIf(IS_PRIVILEGED)(
    "keeps PostgreSQL's commits, and moves an emulated cloud's address (needs root)",
    EXTRA,
    async () => {
      const running = startPlayground(["--cloud", "gcp", "--module", "postgresql"]);
      const { page, context, errors } = await openPage(browser);
      try {
        await page.goto(await running.started);
        // The first start runs initdb.
        await expect.poll(() => acknowledged(page), { timeout: START_MS_MAX }).toBeGreaterThan(0);
        const first = await serving(page);
        await waitForText(page, "cloud", `203.0.113.5 routes to ${first}`);
        await press(page, `Kill ${first}`);
        await waitForText(page, "cloud", `203.0.113.5 routes to ${otherThan(first)}`);
        await expectNewOrders(page);
        expect(await page.locator("#lost").isHidden()).toBe(true);
        expect(await problemsOn(page)).toEqual([]);
        expect(errors).toEqual([]);
      } finally {
        await context.close();
      }
      expect(await waitForExit(running.child, "SIGINT")).toBe(0);
      expect(leftovers()).toEqual([]);
    },
  );

  test("exits and cleans up when interrupted during startup", EXTRA, async () => {
    const running = startPlayground();
    // The control plane starts before the nodes, so startup is still in progress.
    await expect.poll(() => existsSync(join(folder, "control.log")), bounded).toBe(true);
    expect(await waitForExit(running.child, "SIGINT")).toBe(0);
    expect(leftovers()).toEqual([]);
  });

  test.runIf(IS_PRIVILEGED).each([
    ["fails", "exit 32"],
    ["hangs", "exec sleep 60"],
  ])(
    "exits with an error and keeps the folder if umount %s (needs root)",
    EXTRA,
    async (_, body) => {
      const bin = folderForTest("umount-");
      const running = startPlayground([], { PATH: `${bin}:${process.env["PATH"]}` });
      await expect.poll(() => existsSync(join(folder, "control.log")), bounded).toBe(true);
      const mountPoint = join(folder, "data-of-node1/disk");
      mkdirSync(mountPoint);
      execFileSync("mount", ["-t", "tmpfs", "tmpfs", mountPoint]);
      onTestFinished(() => {
        execFileSync("umount", [mountPoint]);
        rmSync(folder, { recursive: true });
      });
      writeFileSync(join(mountPoint, "file"), "");
      writeFileSync(join(bin, "umount"), `#!/bin/sh\n${body}\n`, { mode: 0o755 });

      expect(await waitForExit(running.child, "SIGINT")).toBe(1);
      expect(running.stderr()).toContain(`cannot unmount ${mountPoint}`);
      expect(readdirSync(mountPoint)).toEqual(["file"]);
      expect(leftovers()).toEqual([expect.stringContaining(` ${mountPoint} `), folder]);
    },
  );

  test("reports a port conflict and suggests an option", EXTRA, async () => {
    const running = startPlayground();
    const { port } = new URL(await running.started);
    const sibling = `${folder}-2`;
    const extraArgs = ["--folder", sibling, "--network", String(NETWORK), "--port"];
    const samePort = startPlayground([...extraArgs, port]);
    expect(await waitForExit(samePort.child)).toBe(1);
    expect(samePort.stderr()).toContain(`page port 127.0.0.1:${port} is in use`);
    const sameNetwork = startPlayground([...extraArgs, "0"]);
    expect(await waitForExit(sameNetwork.child)).toBe(1);
    expect(sameNetwork.stderr()).toContain(`choose other addresses with --network`);
    expect(existsSync(sibling)).toBe(false);
    expect(await waitForExit(running.child, "SIGINT")).toBe(0);
    expect(leftovers()).toEqual([]);
  });
});
