import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { PART } from "#model/testing/length.ts";
import { IS_PRIVILEGED } from "../../../node-agent/platform/testing/privileges.ts";
import { lacking } from "../../setup/needs.ts";
import { debianRoot, whyNoDebianRoot } from "../platforms/debian-root.ts";
import { SystemdMachine, whyNoSystemd } from "./systemd-machine.ts";

const ROOT = join(import.meta.dirname, "../../..");
const LACKING = IS_PRIVILEGED
  ? lacking("systemd", whyNoSystemd() ?? whyNoDebianRoot())
  : " (needs root)";
const NODE = `${ROOT}/node_modules/.bin/node`;
const ROOT_MS_MAX = 1_200_000;
const UNIT = "database@main.service";
const EVENTS = `/sys/fs/cgroup/system.slice/system-database.slice/${UNIT}/cgroup.events`;

const PRELUDE = `
  import { execFile } from "node:child_process";
  import { hold, takeDown } from "${ROOT}/node-agent/guard/take-down.ts";
  import { ModuleFence } from "${ROOT}/node-agent/modules/processes/fence.ts";
  import { openMarkedProcesses } from "${ROOT}/node-agent/modules/processes/marked-processes.ts";
  import { openSystemd } from "${ROOT}/node-agent/platform/systemd/unit-control.ts";
  const units = ["alias@main.service"];
  const targets = { addresses: [], cgroupPath: null, processMark: null, ownMounts: [], units };
  const fence = new ModuleFence({
    containment: openMarkedProcesses("node1", "shop", "test"),
    units,
    systemd: openSystemd(),
    mountPoints: () => [],
    sparedProcessIds: () => [],
  });`;

for (const release of [11, 12, 13] as const)
  describe.skipIf(LACKING !== "")(`on Debian ${release}${LACKING}`, PART, () => {
    let machine: SystemdMachine;
    const shell = (script: string): Promise<string> => machine.mustExec(["sh", "-ec", script]);

    beforeAll(async () => {
      const root = await debianRoot(release, release === 13 ? "minimal" : "full");
      machine = await SystemdMachine.boot({ root });
    }, ROOT_MS_MAX);
    afterAll(() => machine?.end());

    test("the guard and the agent freeze a unit by its alias, and it starts again after a kill", async () => {
      await shell("ln -s database@.service /etc/systemd/system/alias@.service");
      await machine.installService("database@", [
        "ExecStart=/bin/sleep 7774",
        "ExecReload=/bin/true",
        "ExecStopPost=/bin/true",
        "Restart=always",
      ]);
      const state = (): Promise<string> =>
        shell(`cat ${EVENTS} || :; systemctl is-active ${UNIT} || :`);
      const step = async (code: string, expected: RegExp): Promise<void> => {
        await machine.mustExec([NODE, "-e", PRELUDE + code]);
        await expect.poll(state, { timeout: 20_000, message: code }).toMatch(expected);
      };
      const kill = "await fence.kill(1000); await fence.thaw()";
      await shell(`systemctl start ${UNIT}`);
      await step(`await fence.freeze(1000); ${kill}`, /^(failed|inactive)/);
      await shell(`systemctl start ${UNIT}`);
      await step("hold(targets)", /frozen 1\nactive/);
      await step("await fence.thaw()", /frozen 0\nactive/);
      // Older versions of systemd thaw a unit that they reload, and 257 blocks on its ExecReload=.
      const reload = `systemctl daemon-reload; systemctl reload --no-block ${UNIT}
      while systemctl list-jobs ${UNIT} | grep -q waiting; do sleep 0.1; done
      until grep -q 'frozen 1' ${EVENTS}; do sleep 0.1; done`;
      await step(
        `await fence.freeze(1000); execFile("timeout", ["20", "sh", "-c", ${JSON.stringify(reload)}])`,
        /frozen 1\n(active|reloading)/,
      );
      await step("await fence.thaw()", /frozen 0\nactive/);
      await step("takeDown(targets)", /frozen 1\nactive/);
      await step(kill, /^(failed|inactive)/);
      await shell(`systemctl reset-failed ${UNIT} || :; systemctl start ${UNIT}`);
    });

    test("systemd can stop units that only the guard has fenced, also after the guard's exit", async () => {
      const units = ["early.service", "late.service"];
      for (const name of ["early", "late"]) {
        await machine.installService(name, ["ExecStart=/bin/sleep 7775", "ExecStop=/bin/true"]);
      }
      const targets = JSON.stringify({
        addresses: [],
        cgroupPath: null,
        processMark: null,
        ownMounts: [],
        units,
      });
      const guard = `${ROOT}/node-agent/guard`;
      await shell(`systemctl start early late
      systemd-run --unit=guard ${NODE} ${guard}/guard-main.ts -- \\
        ${NODE} ${guard}/testing/stub-agent.ts silent 1000 '${targets}' /run/agent-started`);
      const late = "/sys/fs/cgroup/system.slice/late.service";
      const poll = (script: string) => expect.poll(() => shell(script), { timeout: 20_000 });
      await poll(`cat ${late}/cgroup.events`).toContain("frozen 1");
      await shell("timeout 20 systemctl stop early; timeout 20 systemctl stop guard");
      await poll(`xargs -a ${late}/cgroup.procs ps -o state= -p`).toMatch(/^T/);
      await shell("timeout 20 systemctl stop late");
    });

    test("the self-test passes, reports a tool's own error, and leaves nothing behind", async () => {
      const selfTest = `${NODE} ${ROOT}/node-agent/modules/self-test/self-test-main.ts /var/lib/state`;
      const traces = `mkdir -p /var/lib/state; ls -A /var/lib/state; nft list ruleset; ip address
      grep fuse /proc/mounts; systemctl list-units --all --no-legend 'mirrorfarm*'`;
      const before = await shell(traces);
      expect(JSON.parse(await shell(selfTest))).toEqual(
        ["Unit", "Address", "PortRules", "FarmRules", "Mount"].map((step) => ({
          step,
          outcome: "passed",
        })),
      );
      machine.write("/srv/nft", "#!/bin/sh\necho 'Error: not supported' >&2; exit 1\n");
      machine.write(
        "/srv/systemctl",
        '#!/bin/sh\n[ "$1" = start ] || exec /bin/systemctl "$@"\necho Frozen >&2; exit 1\n',
      );
      expect(
        JSON.parse(await shell(`chmod +x /srv/nft /srv/systemctl; PATH=/srv:$PATH ${selfTest}`)),
      ).toMatchObject([
        { outcome: "failed", error: "systemctl: Frozen" },
        { outcome: "passed" },
        { outcome: "failed", error: "nft: Error: not supported" },
        { outcome: "failed" },
        { outcome: "passed" },
      ]);
      expect(await shell(traces)).toBe(before);
    });
  });
