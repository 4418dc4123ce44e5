/**
 * A year of administration in seeded steps, on Lambda and under a client's load. After each step,
 * the status must match the machine, and the machine must have every acknowledged order.
 */
// @module-tag part
import { describe, expect, test } from "vitest";
import { shortOrLong } from "#model/testing/length.ts";
import { Prng } from "../../../simulation/sim/prng.ts";
import { serveRepository } from "../../../site/apt-repository.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { CAN_GROW_EXT4 } from "../../clouds/first-boot.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { OldServer } from "./old-server.ts";
import { prepareNodes, TestMachine } from "./test-machine.ts";
import { publish, VENDOR_SOURCE } from "./vendor.ts";

const STEPS = shortOrLong(8, 100);
const SEED = Number(process.env["MIRRORFARM_SEED"] ?? 1);
const STEP_MS_MAX = 600_000;
const root = await debianRoot(12, "minimal");

describe("a year of administration", () => {
  const site = useSite({ controlPlane: "lambda", root, diskMiB: 6144, commandMsMax: STEP_MS_MAX });
  const box = new TestMachine(site, "box", "10.77.0.50");
  const orders = new OldServer(site);
  const random = new Prng(SEED);
  const expected = { version: 1, offered: 1, scripts: 0 };

  const other = (node: string): string => (node === "node1" ? "node2" : "node1");
  const inside = (script: string) => box.run(script).catch(() => "");
  const bootId = () => inside("cat /proc/sys/kernel/random/boot_id");

  async function expectFailure(line: string, text: string): Promise<string> {
    const { code, stdout, stderr } = await site.tryCli(line);
    const output = `${stdout} ${stderr}`.replace(/\s+/g, " ");
    expect([code === 0, output]).toEqual([false, expect.stringContaining(text)]);
    return output;
  }

  const offer = (kind?: Parameters<typeof publish>[2]) => publish(site, ++expected.offered, kind);

  async function install(line: string): Promise<void> {
    await site.cli(line);
    expected.version = expected.offered;
  }

  async function powerCut(node: string): Promise<void> {
    await site.powerOff(node);
    await orders.expectAllOrders(other(node));
    await eventually(() => site.tryCli("status box --exit-code")).not.toMatchObject({ code: 0 });
    await site.boot(node);
  }

  /** Each with its frequency. */
  const ACTIONS: Record<string, [number, (primary: string) => Promise<unknown>]> = {
    patch: [
      2,
      async () => {
        await offer("withoutRestart");
        await box.run("apt-get -q update");
        await eventually(() => site.cli("status box")).toContain("security updates: 1");
        await install("patch");
        await eventually(() => site.cli("status box")).toContain("security updates: none");
      },
    ],
    package: [1, () => offer().then(() => install("patch --machine box --package shop"))],
    brokenInRehearsal: [
      1,
      () => offer("broken").then(() => expectFailure("patch", "is unchanged")),
    ],
    wayBack: [
      1,
      async (primary) => {
        await offer("brokenOnline");
        const output = await expectFailure("patch --only machines", "is unhealthy");
        await eventually(() => site.cli("status box")).toContain("failed units: shop.service");
        const before = await bootId();
        await site.on(primary, /mirrorfarm shell .*?undo/.exec(output)?.[0] ?? "false");
        await eventually(async () => (await bootId()) || before).not.toBe(before);
      },
    ],
    script: [
      2,
      async () => {
        await site.on("control", "echo 'echo ran >>/srv/scripts' >step.sh");
        await site.cli("patch --machine box --script step.sh --no-rehearsal");
        expected.scripts += 1;
      },
    ],
    aptByHand: [
      3,
      async () => {
        await offer();
        await box.run("apt-get -q update; apt-get -yq upgrade; sync -f /");
        expected.version = expected.offered;
      },
    ],
    newSource: [
      3,
      () => expectFailure("module set box source=/srv/2.tar --restart", "only to a new machine"),
    ],
    journal: [
      4,
      async () => {
        const text = `note ${random.int(1, 1e9)}`;
        await box.run(`logger ${text}; journalctl --sync`);
        expect(await site.cli("logs box")).toContain(text);
      },
    ],
    shell: [3, (primary) => expectFailure("shell box", `log in to ${primary}`)],
    tooLarge: [3, () => expectFailure("module grow box 1T", "has room for a disk of at most")],
    inodes: [
      1,
      async () => {
        const inodes = async () => Number(await box.run("stat -f -c %c /"));
        const before = await inodes();
        await box.run(
          "mkdir /srv/sessions; cd /srv/sessions; seq $(($(stat -f -c '%d - %c / 8' /))) | xargs touch",
        );
        if (CAN_GROW_EXT4) await eventually(inodes).toBeGreaterThan(before);
        else
          await eventually(async () => (await site.tryCli("doctor box")).stdout).toMatch(
            /red.*inodes, and cannot grow/,
          );
        await box.run("rm -r /srv/sessions");
      },
    ],
    restoreFile: [
      2,
      async (primary) => {
        const text = `${random.int(1, 1e9)}`;
        await box.run(`echo ${text} >/etc/note; sync -f /`);
        await site.cli("backup now box");
        await box.run("rm /etc/note");
        const [node, to] = [other(primary), `/srv/restored-${text}`];
        await site.cli(`backup restore box --to ${to} --path /etc/note --node ${node}`);
        expect(await site.on(node, `find ${to} -name note -exec cat {} +`)).toBe(text);
      },
    ],
    switchover: [3, () => site.cli("module switch box")],
    rebootInside: [
      2,
      async () => {
        const before = await bootId();
        await box.run("systemd-run -q --on-active=0.1 --timer-property=AccuracySec=1ms reboot");
        await eventually(async () => (await bootId()) || before).not.toBe(before);
      },
    ],
    primaryCut: [1, powerCut],
    secondaryCut: [1, (primary) => powerCut(other(primary))],
  };

  async function expectTrueStatus(): Promise<void> {
    await eventually(() => inside("systemctl is-system-running")).toBe("running");
    const primary = await box.primary();
    await orders.expectAllOrders(primary);
    expect(await box.run("cat /run/shop.version; wc -l </srv/scripts", primary)).toBe(
      `${expected.version}\n${expected.scripts}`,
    );
    await eventually(async () => (await site.tryCli("doctor box")).stdout).not.toMatch(/^red/m);
  }

  test(`no status is false, and no order is lost`, {
    timeout: (STEPS + 1) * STEP_MS_MAX,
  }, async () => {
    await prepareNodes(site, root);
    await serveRepository(site, ["restic"]);
    await site.onNodes("apt-get -q update; apt-get install -yqq --no-install-recommends restic");
    await box.create(undefined, "640M");
    await publish(site, 1);
    await box.run(`${VENDOR_SOURCE}; apt-get install -yq shop; touch /srv/scripts; sync -f /`);
    await site.cli("backup enable box --to /srv/backups --every 24h >/dev/null");
    await site.onNodes("sync -f / /srv");
    orders.startClient(box.address);
    const names = Object.entries(ACTIONS).flatMap(([name, [count]]) => Array(count).fill(name));
    for (let step = 1; step <= STEPS; step += 1) {
      const name = random.pick(names);
      console.log(
        `seed ${SEED}, step ${step}: ${name}, after ${orders.acknowledged.length} orders`,
      );
      await ACTIONS[name]?.[1](await box.primary());
      await expectTrueStatus();
    }
  });
});
