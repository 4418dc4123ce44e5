import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { NodeReport } from "#model/contract/agent/report.ts";
import { NodeUsage } from "#model/contract/status/usage.ts";
import type { MirrorConfig } from "#model/module/config.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { moduleConfig } from "../../modules/lifecycle/testing/test-config.ts";
import { HostedMirror } from "../../modules/mirror/hosted-mirror.ts";
import { IsolatedNode } from "../../modules/mirror/testing/isolated-node.ts";
import { usageTask } from "./usage-task.ts";

test("a new mirror's disk is measured without waiting for the next poll", async () => {
  const node = new IsolatedNode();
  const [folder, dir] = [join(node.directory, "shop"), join(node.directory, "data")];
  mkdirSync(dir);
  node.scripts(folder, { start_prim: "exit 0", stop_prim: "exit 0" });
  const rfs = { replicated: [{ dir, toCheck: [], notReplicated: [] }] };
  const config = { ...moduleConfig({}), rfs } as unknown as MirrorConfig;
  const mirror = unwrap(
    HostedMirror.open({
      ports: node.ports,
      peering: node.peer.peering,
      installed: { moduleId: "shop", version: 1, sha256: "", config, folder, warnings: [] },
      config,
      folder,
      nodes: ["node1", "node2"],
      emit: () => {},
      onChanged: () => {},
      nowUnixMs: node.nowMs,
    }),
  );
  onTestFinished(() => mirror.close().then(() => node.remove()));
  const task = usageTask(node.directory, () => [mirror]);
  const disks = () => NodeUsage.parse(task.nodeReport?.({} as NodeReport).usage).disks;
  expect(disks()).toMatchObject([{ space: null }, { space: null }]);
  await expect
    .poll(disks)
    .toMatchObject([{ modules: ["shop"], isStateDisk: true, space: expect.any(Object) }]);
  await mirror.report();
  expect(task.moduleReport?.(await mirror.report(), mirror).preflight).toContainEqual(
    expect.objectContaining({
      subject: `free space in ${dir}`,
      text: expect.stringContaining("MB free"),
    }),
  );
});
