/** A crash of the server, its program, the target or the control plane at each step of `protect --machine --from`. */
// @module-tag part
import { beforeAll, describe, expect, test } from "vitest";
import { longUnless } from "#model/testing/length.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { OldServer, RECORD, SERVER, WITH_SERVER } from "./old-server.ts";

/** Its stop on the server, and its start in the machine, wait while the test has not reached that step. */
const GATE = [
  "Type=notify",
  "NotifyAccess=all",
  "ExecStart=/bin/sh -c '[ ! -e /run/node ] || sleep 5; systemd-notify --ready; exec sleep infinity'",
  "ExecStop=/bin/sh -c '[ -e /run/node ] || { touch /run/stopping; sleep 3; }'",
];
const until = (condition: string): string =>
  `timeout 400 sh -c 'until ${condition}; do sleep 0.1; done'`;

/** Where to wait for each step, and for what. */
const STEPS = {
  copy: ["node1", "test -e /var/lib/mirrorfarm/machine/scanned"],
  stop: [SERVER, "test -e /run/stopping"],
  check: ["node1", "test -e /run/mirrorfarm-box.machine/cgroup"],
  resync: ["node2", "test -e /srv/machines/box/root.img"],
} as const;

/** Whether the machine serves in the end. Otherwise, the server does. */
const MOVES = {
  [SERVER]: { copy: false, stop: false, check: true, resync: true },
  program: { copy: false, stop: false, check: true, resync: true },
  node1: { copy: true, stop: true, check: true, resync: true },
  control: { copy: true, stop: true, check: true, resync: true },
};

for (const [victim, outcomes] of Object.entries(MOVES))
  for (const [step, [host, condition]] of Object.entries(STEPS))
    describe(
      `a crash of ${victim} during the ${step}`,
      longUnless(victim === "node1" && step === "stop"),
      () => {
        const site = useSite(WITH_SERVER, async (one) => {
          await one.bootMachines();
          await one.installCluster(["node1", "node2"]);
        });
        const server = new OldServer(site);
        const moves = Reflect.get(outcomes, step);

        beforeAll(async () => {
          await server.install();
          await site.addUnit(SERVER, "gate", ...GATE);
          await site.on(SERVER, "systemctl enable -q --now gate; sync -f /");
        });

        test(`leaves ${moves ? "the machine" : "the server"} with every order`, async () => {
          const { stdout } = await server.protect("--no-wait");
          const [, job] = /mirrorfarm job (\S+) --wait/.exec(stdout) ?? [];
          await site.on(host, until(condition));
          if (victim === "program")
            await site.on(SERVER, "pkill -KILL -f '^libexec/node .*source-main'");
          else {
            await site.powerOff(victim);
            await (victim === SERVER && moves ? server.bootMoved() : site.boot(victim));
          }
          await eventually(async () => (await site.tryCli("status")).stdout).toContain("prod");
          const result = await site.tryCli(`job ${job} --wait`);
          if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(result);
          expect(result).toMatchObject({ code: moves ? 0 : 1 });
          await server.expectAllOrders(moves ? "node1" : SERVER);
          if (moves && victim !== SERVER) await server.awaitSwitchOff();
          if (moves) return;
          const left = `ls /srv/machines/box; grep -o '"phase":"[a-z]*"' ${RECORD}`;
          expect(await site.on("node1", left)).toBe('"phase":"ended"');
          expect(await site.on(SERVER, "ls /etc/systemd/system")).not.toContain("mirrorfarm");
          expect((await site.snapshot()).modules).toEqual([]);
        });
      },
    );
