// @module-tag extra
/** `npm start`, with a fifth of a core for the whole playground. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { shopApplication } from "../../../demo/shop-client.ts";
import type { Shown } from "../../../demo/supervisor.ts";
import { waitFor } from "../../lab/command.ts";
import { confineCpu } from "../../lab/confine.ts";
import { CGROUP_ROOT, removeGroups } from "../../lab/control-groups.ts";
import { readIfThere } from "../../lab/read-if-there.ts";

const ROOT = join(import.meta.dirname, "../../..");
const STATE_MS_MAX = 10 * 60_000;
const POLL_MS = 1_000;
/** Above the networks of the browser's playground. */
const NETWORK = 222 + 2 * (process.pid % 15);

test(
  "at a fifth of a core, npm start serves orders, and a failover loses none",
  async () => {
    // The build of the console has no time limit, and would only lengthen the test.
    execFileSync(process.execPath, ["packaging/setup.mjs", "playground"], { cwd: ROOT });
    const parent = mkdtempSync(join(tmpdir(), "busy-playground-"));
    const [folder, cgroup] = [join(parent, "farm"), join(CGROUP_ROOT, basename(parent))];
    const options = `--port 0 --service-port 0 --control-port 0 --network ${NETWORK}`;
    const script = `read -r _; exec npm start -- ${options} --folder ${folder} 2>&1`;
    const child = spawn("sh", ["-c", script], { cwd: ROOT });
    const exited = once(child, "exit");
    let output = "";
    child.stdout.on("data", (chunk) => {
      output += String(chunk);
    });
    mkdirSync(cgroup);
    writeFileSync(join(cgroup, "cgroup.procs"), String(child.pid));
    const release = confineCpu({ cgroup }, 0.2);
    onTestFinished(async ({ task }) => {
      if (task.result?.state === "fail" || process.env["MIRRORFARM_TRANSCRIPT"])
        console.log(output, ...[1, 2].map((n) => readIfThere(join(folder, `node${n}.log`))));
      await release();
      if (child.exitCode === null) child.stdin.end("quit\n");
      await exited;
      await waitFor("the end of all processes", () => removeGroups(cgroup) || null, STATE_MS_MAX);
      rmSync(parent, { recursive: true });
    }, STATE_MS_MAX);
    child.stdin.write("\n");

    const until = async (subject: string, holds: (shown: Shown) => boolean): Promise<Shown> => {
      const read = async (): Promise<Shown | "exited" | null> => {
        if (child.exitCode !== null) return "exited";
        const url = /Open {2}(\S+)/u.exec(output)?.[1];
        if (url === undefined) return null;
        const shown: Shown = JSON.parse(await (await fetch(new URL("/state", url))).text());
        return holds(shown) ? shown : null;
      };
      const shown = await waitFor(subject, read, STATE_MS_MAX, POLL_MS);
      return shown === "exited" ? expect.fail(`npm start exited with ${child.exitCode}`) : shown;
    };
    const serving = ({ nodes }: Shown) => nodes.find(({ serves }) => serves)?.name;
    const orders = ({ load }: Shown): number => load?.acknowledged ?? 0;

    const before = await until(
      "orders on a pair in sync",
      (shown) =>
        orders(shown) > 0 &&
        serving(shown) !== undefined &&
        shown.nodes.some(({ replication }) => replication === "in sync"),
    );
    const shop = shopApplication(before.address);
    const client = shop.createClient();
    onTestFinished(() => client.close());
    const order = async (): Promise<string | null> => {
      const id = crypto.randomUUID();
      return (await client.write(id)) === "acknowledged" ? id : null;
    };
    const first = await waitFor("an order", order, STATE_MS_MAX, POLL_MS);
    child.stdin.write(`kill ${serving(before)}\n`);
    const survivor = serving(before) === "node1" ? "node2" : "node1";
    await until("the failover", (shown) => serving(shown) === survivor);
    const second = await waitFor("an order after the failover", order, STATE_MS_MAX, POLL_MS);
    const stored = await waitFor("the list of orders", shop.storedIds, STATE_MS_MAX, POLL_MS);
    expect([stored.has(first), stored.has(second)]).toEqual([true, true]);
    expect(stored.size).toBeGreaterThanOrEqual(orders(before) + 2);
  },
  3 * STATE_MS_MAX,
);
