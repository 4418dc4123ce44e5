import { describe, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { useRig } from "./rig.ts";

const DATA = "/srv/data";

describe.skipIf(process.getuid?.() !== 0)("changes to an unmounted directory (needs root)", () => {
  const rig = useRig({ diskMiB: 512, dataDiskMiB: 256 });
  const shop = () => rig.cluster.of("shop");
  const on = (node: string, script: string) => rig.on(node, `cd ${DATA}; ${script}`);
  const setAside = (name: string) =>
    rig.on("node2", `find /srv -xdev -path '*/aside/*' -name ${name} -exec head -qn1 {} +`);
  const events = async (): Promise<string[]> => {
    const answer = await rig.cluster.people.events("shop");
    return answer.ok ? answer.value.events.map(({ text }) => text) : [];
  };

  async function expectRepaired(): Promise<void> {
    await shop().waitForStates({ node1: "PRIM", node2: "SECOND" }, 90_000);
    await rig.waitForHealth("shop", "Protected");
    const [first, second] = await rig.onBoth(`find ${DATA} -type f -exec md5sum {} + | sort`);
    expect(second).toBe(first);
  }

  async function editStoppedSecondary(script: string): Promise<void> {
    await shop().command({ kind: "stop", node: "node2" });
    await shop().waitForStates({ node1: "ALONE", node2: "STOP" }, 30_000);
    await on("node2", script);
    await rig.cli("module start shop --node node2 --no-wait");
  }

  test("a secondary that was emptied while stopped is filled again", async () => {
    await on("node1", "mkdir db; for name in table log a b c; do echo $name > db/$name; done");
    await rig.protect("shop", { directories: [DATA] });
    await editStoppedSecondary("rm -r db");
    await expectRepaired();
    expect(await on("node2", "cat db/table")).toBe("table");
  });

  test("after a power cut, a delta sets aside only what a program wrote at boot", async () => {
    await on("node1", "echo before > db/log; sync db/log");
    await rig.powerOff("node2");
    await on("node1", "echo after > db/log");
    await shop().waitForStates({ node1: "ALONE" }, 30_000);
    await rig.boot("node2", `echo TABLE > ${DATA}/db/table`);
    await expectRepaired();
    expect([await setAside("table"), await setAside("log")]).toEqual(["TABLE", ""]);
    const event = async () => (await events()).find((text) => text.includes("set aside")) ?? null;
    expect(await waitFor("the event", event, 20_000)).toContain("db/table");
    expect((await events()).findLast((text) => text.includes("MB sent"))).toContain("delta");
  });

  test("with edits on both stopped nodes, the last primary's are replicated", async () => {
    await shop().command({ kind: "stop" });
    await shop().waitForStates({ node1: "STOP", node2: "STOP" }, 30_000);
    await on("node1", "echo first > db/a; rm db/b");
    await on("node2", "echo second > db/a");
    await shop().command({ kind: "start" });
    await expectRepaired();
    expect(await on("node2", "cat db/a")).toBe("first");
    expect([await setAside("a"), await setAside("b")]).toEqual(["second", "b"]);
  });

  test("without room to set a file aside, the resync stops until a purge", async () => {
    await editStoppedSecondary("yes obsolete | head -c 80M > old-dump");
    await expectRepaired();
    await editStoppedSecondary(`yes precious | head -c 40M > dump
      fallocate -l $(( $(df --output=avail /srv | tail -1) - 30000 ))K /srv/filler`);
    const view = await rig.waitForView("shop", ({ nodes }) =>
      nodes.some(({ report }) => report?.problems?.some(({ code }) => code === "asideFull")),
    );
    expect(view.health).not.toBe("Protected");
    expect(await on("node2", "head -1 dump")).toBe("precious");
    expect((await rig.cli("replication aside ls shop")).stdout).toContain(`${DATA}/old-dump`);
    expect((await rig.cli("replication aside purge shop --yes --confirm shop")).code).toBe(0);
    await expectRepaired();
    const restored = await rig.cli(
      "replication aside restore shop --node node2 --to /run/restored",
    );
    expect(restored).toMatchObject({ code: 0 });
    expect(await rig.on("node2", "head -1 $(find /run/restored -name dump)")).toBe("precious");
  });
});
