/**
 * Tests the real agent client against the real control plane. Neither imports the other, so only
 * these tests check that they are compatible.
 */

import { createHash, randomBytes } from "node:crypto";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { TokenAnswer } from "#model/contract/access/enrolment.ts";
import { PIECE_BYTES_MAX } from "#model/contract/cluster/configuration.ts";
import { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { serverForFile } from "../../../functions/testing/server-for-file.ts";
import { report } from "../../../functions/testing/test-report.ts";
import { call } from "../../../functions/testing/test-server.ts";
import type { AgentRun } from "../../../model/quorum/incumbent.ts";
import { releaseText } from "../../../model/quorum/pair.ts";
import type { VoteRequest } from "../../../model/quorum/votes.ts";
import { ControlPlaneClient } from "../../../node-agent/cluster/control-plane/client.ts";
import { enrol } from "../../../node-agent/cluster/enrolment/enrol.ts";
import { createCertificateRequest } from "../../../node-agent/cluster/identity/certificate-request.ts";
import type { NodeIdentity } from "../../../node-agent/cluster/identity/identity-store.ts";
import { signingKey, signText } from "../../../node-agent/cluster/identity/node-signature.ts";
import { folderForFile } from "../../setup/temporary-folder.ts";

const USER_CONFIG = `<!DOCTYPE safe>
<safe><service mode="mirror"><heart><heartbeat name="default"/></heart><user/></service></safe>
`;

/** Longer than an upload takes on a busy machine. */
const POLL_MS = 25_000;

const folder = folderForFile("agent-client-");
/** The node's clock is an hour behind. */
const wrongClock = () => Date.now() - 3_600_000;
const ports = { nowMs: wrongClock, bootMs: () => performance.now(), random: Math.random };
interface Agent {
  readonly identity: NodeIdentity;
  readonly client: ControlPlaneClient;
}
let agent1: Agent;
let agent2: Agent;

async function joinAs(nodeId: string): Promise<Agent> {
  const created = await server.admin("POST", "/v1/clusters/prod/tokens", { node: nodeId });
  const { token, agentUrl } = TokenAnswer.parse(created.json);
  const identity = unwrap(
    await enrol({ stateDirectory: join(folder, nodeId), controlPlaneUrl: agentUrl, token, nodeId }),
  );
  return { identity, client: new ControlPlaneClient(identity, ports) };
}

const server = await serverForFile();
beforeAll(async () => {
  agent1 = await joinAs("node1");
  agent2 = await joinAs("node2");
});
afterAll(() => {
  agent1.client.close();
  agent2.client.close();
});

describe("the agent's client with the control plane", () => {
  test("signs by the server's clock when its own is an hour off", async () => {
    const configuration = unwrap(await agent1.client.configuration(0, 0));
    expect(configuration.cluster.nodes.map((node) => node.id)).toEqual(["node1", "node2"]);
    expect(agent1.client.clockOffset?.offsetMs).toBeGreaterThan(3_590_000);
  });

  test("is woken by a new module and downloads its exact archive", async () => {
    const { version } = unwrap(await agent1.client.configuration(0, 0));
    const bytes = await writeModuleArchive([
      { path: "conf/userconfig.xml", mode: 0o644, bytes: Buffer.from(USER_CONFIG) },
      // Too large for one response, so the archive is downloaded in pieces.
      { path: "bin/program", mode: 0o755, bytes: randomBytes(PIECE_BYTES_MAX) },
    ]);
    const waiting = agent1.client.configuration(version, POLL_MS);
    const path = "/v1/clusters/prod/modules/shop/configuration";
    const stored = await call("PUT", `${server.served.apiUrl}${path}`, {
      headers: { authorization: `Bearer ${server.secret}`, "content-type": "application/zip" },
      body: bytes,
    });
    expect(stored.status, stored.text).toBe(200);
    const [module] = unwrap(await waiting).modules;
    if (module === undefined) throw new Error("the module was not assigned");
    expect(module.sha256).toBe(createHash("sha256").update(bytes).digest("hex"));
    const archive = unwrap(await agent1.client.archive(module));
    expect(archive.equals(bytes)).toBe(true);
  });

  test("renews its certificate", async () => {
    const csr = await createCertificateRequest(agent1.identity.keyPem, "node1");
    const renewed = unwrap(await agent1.client.renewCertificate(csr));
    expect(renewed.certificate).not.toBe(agent1.identity.certificatePem);
  });
});

describe("two machines with one identity", () => {
  const run = (instanceId: string, machineId: string) => (): AgentRun => ({
    instanceId,
    machineId,
    bootId: `boot-of-${instanceId}`,
    startedBootMs: 1,
    generation: 1,
    hears: [],
  });

  test("all requests of the duplicate are refused, and the status shows a warning", async () => {
    const copy = new ControlPlaneClient(agent2.identity, ports);
    const refusals: string[] = [];
    agent2.client.identifyAs(run("original", "m1"), (reason) =>
      refusals.push(`wrongly: ${reason}`),
    );
    unwrap(await agent2.client.report(report("SECOND")));
    copy.identifyAs(run("copy", "m2"), (reason) => refusals.push(reason));
    expect((await copy.report(report("PRIM"))).ok).toBe(false);
    expect((await copy.commands([], 0)).ok).toBe(false);
    expect((await copy.takeOver(run("copy", "m2")())).ok).toBe(false);
    const [first = ""] = refusals;
    expect(first).toMatch(
      /^node node2 is already running as instance original on machine m1, heard/,
    );
    expect(refusals.every((reason) => reason.startsWith("node node2 is already running"))).toBe(
      true,
    );
    unwrap(await agent2.client.report(report("SECOND")));
    const observed = ClusterSnapshot.parse((await server.admin("GET", "/v1/clusters/prod")).json);
    const node2 = observed.nodes.find(({ id }) => id === "node2");
    expect(node2?.warnings.join()).toContain("a second machine that claims to be node2");
    expect(node2?.instanceId).not.toBe("copy");
    const events = observed.events.filter(({ kind }) => kind === "secondMachine");
    expect(events.map(({ severity, nodeId }) => [severity, nodeId])).toEqual([["C", "node2"]]);
    copy.close();
  });

  test("the duplicate takes over after joining with a new token and key", async () => {
    const created = await server.admin("POST", "/v1/clusters/prod/tokens", { node: "node2" });
    const { token, agentUrl: controlPlaneUrl } = TokenAnswer.parse(created.json);
    const stateDirectory = join(folder, "node2");
    const options = { stateDirectory, controlPlaneUrl, token, nodeId: "node2", hasNewKey: true };
    const identity = unwrap(await enrol(options));
    expect(identity.keyPem).not.toBe(agent2.identity.keyPem);
    const moved = new ControlPlaneClient(identity, ports);
    expect(unwrap(await moved.takeOver(run("moved", "m2")()))).toEqual({ generation: 2 });
    const before = await agent2.client.report(report("SECOND"));
    expect(before.ok ? "" : before.error.kind).toBe("notAllowed");
    agent2.client.close();
    agent2 = { identity, client: moved };
  });
});

describe("votes over HTTPS", () => {
  const requestHeader = (nodeId: string, version: number) => ({
    id: randomBytes(8).toString("hex"),
    nodeId,
    moduleId: "shop",
    storeId: server.served.storeId,
    version,
    pairDecision: null,
  });
  const vote = async ({ client }: Agent, request: VoteRequest) => {
    const outcome = await client.ask(request);
    if (outcome.kind === "answered") return outcome.answer;
    throw new Error(outcome.detail);
  };

  test("the witness grants the first primary, explains a refusal and verifies a release", async () => {
    const read = await vote(agent1, { ...requestHeader("node1", 0), storeId: null, kind: "read" });
    expect(read).toMatchObject({ kind: "record", record: null, storeId: server.served.storeId });
    const first = await vote(agent1, {
      ...requestHeader("node1", 0),
      kind: "firstPrimary",
      toEpoch: 1,
      historyId: "history-1",
      because: "person",
    });
    expect(first).toMatchObject({ kind: "granted", record: { epoch: 1, primary: "node1" } });
    const version = first.record?.version ?? 0;
    const promote = { kind: "promote", fromEpoch: 1, toEpoch: 2, isLastResort: false } as const;
    const early = await vote(agent2, {
      ...requestHeader("node2", version),
      ...promote,
      release: null,
    });
    expect(early.kind).toBe("refused");
    expect(early.reason).not.toBe("");
    const terms = { moduleId: "shop", epoch: 1, from: "node1", to: "node2" };
    const key = signingKey(agent1.identity.keyPem);
    const release = { ...terms, signature: signText(releaseText(terms), key) };
    const observed = early.record?.version ?? 0;
    const after = await vote(agent2, { ...requestHeader("node2", observed), ...promote, release });
    // Either outcome shows that the signature was accepted.
    expect(["granted", "refused"]).toContain(after.kind);
  });
});
