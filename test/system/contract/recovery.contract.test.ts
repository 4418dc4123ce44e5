/** A node's state directory moves from a lost control plane to a new one, over real connections. */

import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { TokenAnswer } from "#model/contract/access/enrolment.ts";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { installMirror } from "../../../functions/testing/install-mirror.ts";
import { TestServer } from "../../../functions/testing/test-server.ts";
import { ConfigurationStore } from "../../../node-agent/cluster/configuration/configuration-store.ts";
import { ModuleStore } from "../../../node-agent/cluster/configuration/module-store.ts";
import { ControlPlaneClient } from "../../../node-agent/cluster/control-plane/client.ts";
import { enrol } from "../../../node-agent/cluster/enrolment/enrol.ts";
import { recover } from "../../../node-agent/cluster/enrolment/recover.ts";
import {
  loadIdentity,
  type NodeIdentity,
} from "../../../node-agent/cluster/identity/identity-store.ts";
import { QuorumStore } from "../../../node-agent/cluster/identity/quorum-store.ts";
import { folderForTest } from "../../setup/temporary-folder.ts";

const RECOVERY = { node: "node1", isRecovery: true };
const TOKENS = "/v1/clusters/prod/tokens";

let server: TestServer;
let stateDirectory: string;
let identity: NodeIdentity;
let before: NodeConfiguration;
const warn = vi.fn();

function clientOf(node: NodeIdentity): ControlPlaneClient {
  const ports = { nowMs: Date.now, bootMs: () => performance.now(), random: Math.random };
  const client = new ControlPlaneClient(node, ports);
  onTestFinished(() => client.close());
  return client;
}

async function optionsFor(request: object, path = TOKENS) {
  const { token, agentUrl, node } = TokenAnswer.parse(
    (await server.admin("POST", path, request)).json,
  );
  return { stateDirectory, controlPlaneUrl: agentUrl, token, nodeId: node, warn };
}

async function loseControlPlane(): Promise<void> {
  await server.stop();
  server = await TestServer.start();
}

beforeEach(async () => {
  server = await TestServer.start();
  stateDirectory = folderForTest("recovery-");
  await server.admin("PUT", "/v1/clusters/prod", { timers: "tolerant" });
  await installMirror(server, {
    path: "bin/three-pieces",
    mode: 0o644,
    bytes: randomBytes(600_000),
  });
  identity = unwrap(await enrol(await optionsFor({ node: "node1" })));
  const client = clientOf(identity);
  before = unwrap(await client.configuration(0, 0));
  new ConfigurationStore(stateDirectory).write(before);
  const modules = new ModuleStore(stateDirectory, new Map());
  for (const entry of before.modules) {
    unwrap(await modules.install(entry, unwrap(await client.archive(entry)), "tolerant"));
  }
});
afterEach(async () => {
  await server.stop();
});

test("the new control plane serves the same settings and archives, under a higher version", async () => {
  await loseControlPlane();
  const client = clientOf(identity);
  client.moveTo(unwrap(await recover(identity, await optionsFor(RECOVERY))));
  const after = unwrap(await client.configuration(0, 0));
  expect(after.version).toBeGreaterThan(before.version);
  expect(after.cluster).toEqual(before.cluster);
  expect(after.modules).toMatchObject([{ id: "shop", sha256: before.modules[0]?.sha256 }]);
  for (const entry of before.modules) expect((await client.archive(entry)).ok).toBe(true);
});

test("a node that is replaced after the recovery starts with an outdated copy", async () => {
  await loseControlPlane();
  unwrap(await recover(identity, await optionsFor(RECOVERY)));
  const options = await optionsFor(
    { confirm: "node2" },
    "/v1/clusters/prod/nodes/node2/replacement",
  );
  const folder = join(stateDirectory, "node2");
  unwrap(await enrol({ ...options, stateDirectory: folder }));
  const store = new QuorumStore(join(folder, "modules/shop/quorum.json"), "shop", "node2");
  expect(store.read().durable?.outdated).toBe(true);
});

test("a damaged archive is left out, with a warning, and its module is not removed", async () => {
  await loseControlPlane();
  writeFileSync(join(stateDirectory, "modules/shop/1.safe"), "damaged");
  const client = clientOf(unwrap(await recover(identity, await optionsFor(RECOVERY))));
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("shop is not recovered"));
  expect(unwrap(await client.configuration(0, 0))).toMatchObject({ modules: [], removed: [] });
});

test("a refused recovery leaves the node as it was", async () => {
  const outcome = async (request: object, path?: string) =>
    JSON.stringify(await recover(identity, await optionsFor(request, path)));
  expect(await outcome({ node: "node1" })).toContain("still serves node1");
  await loseControlPlane();
  expect(await outcome({ node: "node1" })).toContain("not a recovery token");
  await server.admin("PUT", "/v1/clusters/other", {});
  expect(await outcome(RECOVERY, "/v1/clusters/other/tokens")).toContain("belongs to cluster prod");
  expect(unwrap(await loadIdentity(stateDirectory))).toMatchObject({
    controlPlaneUrl: identity.controlPlaneUrl,
    caPem: identity.caPem,
  });
});

test("a recovery token needs an empty cluster and an admin of all clusters", async () => {
  expect((await server.admin("POST", TOKENS, RECOVERY)).json).toMatchObject({ code: "conflict" });
  await loseControlPlane();
  const key = await server.key("local", { prod: "admin" });
  expect((await server.asUser(key, "POST", TOKENS, RECOVERY)).status).toBe(403);
});
