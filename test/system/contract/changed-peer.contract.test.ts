/** The witness must still accept a dead node's signatures after its key is revoked or replaced. */

import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { TokenAnswer } from "#model/contract/access/enrolment.ts";
import type { WitnessIntent } from "#model/quorum/node/witness-intent.ts";
import { type PairDecision, pairTermsText, releaseText } from "#model/quorum/pair.ts";
import { installMirror } from "../../../functions/testing/install-mirror.ts";
import { TestServer } from "../../../functions/testing/test-server.ts";
import { ControlPlaneClient } from "../../../node-agent/cluster/control-plane/client.ts";
import { enrol } from "../../../node-agent/cluster/enrolment/enrol.ts";
import type { NodeIdentity } from "../../../node-agent/cluster/identity/identity-store.ts";
import { signingKey, signText } from "../../../node-agent/cluster/identity/node-signature.ts";
import { folderForTest } from "../../setup/temporary-folder.ts";

const BOTH = ["node1", "node2"];
const GRANT: WitnessIntent = { kind: "grant", epoch: 2, inSync: ["node2"] };
const GRANTED = { answer: { kind: "granted", record: { epoch: 2, primary: "node2" } } };

let server: TestServer;
let folder: string;
let dead: NodeIdentity;
let survivor: NodeIdentity;

async function joinAs(nodeId: string): Promise<NodeIdentity> {
  const created = await server.admin("POST", "/v1/clusters/prod/tokens", { node: nodeId });
  const { token, agentUrl: controlPlaneUrl } = TokenAnswer.parse(created.json);
  const stateDirectory = join(folder, randomUUID());
  const joined = await enrol({ stateDirectory, controlPlaneUrl, token, nodeId });
  if (!joined.ok) throw new Error(joined.error.message);
  return joined.value;
}

/** Reads the record and then sends the request, as a node does. */
async function vote(
  node: NodeIdentity,
  request: WitnessIntent,
  pairDecision: PairDecision | null = null,
) {
  const ports = { nowMs: Date.now, bootMs: () => performance.now(), random: Math.random };
  const client = new ControlPlaneClient(node, ports);
  const head = { id: randomUUID(), nodeId: node.nodeId, moduleId: "shop", pairDecision };
  try {
    const read = await client.ask({ ...head, kind: "read", storeId: null, version: 0 }, 20_000);
    if (read.kind !== "answered") return read;
    const { storeId, record } = read.answer;
    return await client.ask(
      { ...head, ...request, storeId, version: record?.version ?? 0 },
      20_000,
    );
  } finally {
    client.close();
  }
}

function decision(signerForNode1: NodeIdentity = dead): PairDecision {
  const terms = { moduleId: "shop", epoch: 2, primary: "node2", inSync: BOTH, historyId: "h" };
  const sign = ({ keyPem }: NodeIdentity) => signText(pairTermsText(terms), signingKey(keyPem));
  const signatures = [
    { nodeId: "node1", signature: sign(signerForNode1) },
    { nodeId: "node2", signature: sign(survivor) },
  ];
  return { terms, signatures };
}

beforeEach(async () => {
  server = await TestServer.start();
  folder = folderForTest("changed-peer-");
  await installMirror(server);
  dead = await joinAs("node1");
  survivor = await joinAs("node2");
  await vote(dead, { kind: "firstPrimary", toEpoch: 1, historyId: "h", because: "person" });
  await vote(dead, { kind: "grow", epoch: 1, inSync: BOTH });
});
afterEach(async () => {
  await server.stop();
});

const revokeKey = (action: string) =>
  server.admin("POST", `/v1/clusters/prod/nodes/node1/${action}`, { confirm: "node1" });

describe.each<[string, () => Promise<unknown>, string]>([
  ["is revoked", () => revokeKey("revocation"), "keyRevoked"],
  ["is replaced", () => revokeKey("replacement").then(() => joinAs("node1")), "keyRevoked"],
  ["joins twice with a new key", () => joinAs("node1").then(() => joinAs("node1")), "keyRevoked"],
])("after the peer %s", (_, change, code) => {
  test("a decision that it had signed is adopted, and the lease is renewed", async () => {
    await change();
    expect(await vote(survivor, GRANT, decision())).toMatchObject(GRANTED);
    expect(await vote(survivor, GRANT, decision())).toMatchObject(GRANTED);
    expect(await vote(dead, { kind: "read" })).toMatchObject({
      isRejected: true,
      detail: expect.stringContaining(code),
    });
  });

  test("its release still promotes the survivor", async () => {
    const terms = { moduleId: "shop", epoch: 1, from: "node1", to: "node2" };
    const release = { ...terms, signature: signText(releaseText(terms), signingKey(dead.keyPem)) };
    await change();
    const request: WitnessIntent = {
      kind: "promote",
      fromEpoch: 1,
      toEpoch: 2,
      release,
      isLastResort: false,
    };
    expect(await vote(survivor, request)).toMatchObject(GRANTED);
  });
});

test("an unverifiable decision is rejected only while the record would adopt it", async () => {
  expect(await vote(survivor, GRANT, decision(survivor))).toMatchObject({
    isRejected: true,
    detail: expect.stringContaining("the signature of node1 does not match"),
  });
  await vote(survivor, { kind: "adopt" }, decision());
  expect(await vote(survivor, GRANT, decision(survivor))).toMatchObject(GRANTED);
});
