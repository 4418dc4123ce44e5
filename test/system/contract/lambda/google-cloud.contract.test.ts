/** The deployed `mover` bundle moves Google Cloud addresses through the SDK, as each cluster's identity. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import { PROJECT } from "../../../../demo/cloud-emulator/gcp/links.ts";
import { GCP_STATE, VIP, VMS, ZONES } from "../../../../demo/cloud-emulator/gcp/two-vms.ts";
import { EmulatedTables } from "../../../../demo/cloud-emulator/testing/aws/dynamodb/emulated-tables.ts";
import { Container } from "../../../../demo/cloud-emulator/testing/aws/lambda/container.ts";
import { EmulatedQueue } from "../../../../demo/cloud-emulator/testing/aws/sqs/emulated-queue.ts";
import { identityOf, startGateway } from "../../../../demo/cloud-emulator/testing/gcp/gateway.ts";
import { startGcp } from "../../../../demo/cloud-emulator/testing/start-gcp.ts";
import { openDepsOver } from "../../../../functions/hosts/lambda/open-deps.ts";
import { systemClock, systemTimers } from "../../../../functions/state/system-ports.ts";
import { moduleEntry, putClusterWith } from "../../../../functions/testing/put-cluster.ts";
import { copyBundle } from "../../../setup/shared-builds.ts";
import { folderForTest } from "../../../setup/temporary-folder.ts";

const NODES = ["node1", "node2"] as const;
type Deps = Awaited<ReturnType<typeof openDepsOver>>;

/** A cluster in its own project, whose primary is node2 while node1 still has the address. */
async function addCustomer({ cp, arbiter }: Deps, clusterId: string, client: string) {
  const time = { ...systemClock, ...systemTimers };
  const gcp = await startGcp({ time, state: { ...GCP_STATE, operationMs: 1 } });
  onTestFinished(() => gcp.stop());
  const gateway = await startGateway(gcp.server.endpoint);
  onTestFinished(() => gateway.stop());
  const addressSettings = {
    project: PROJECT,
    endpoint: gateway.url,
    identity: identityOf(clusterId),
    client,
    nodes: Object.fromEntries(NODES.map((id) => [id, { zone: ZONES[id], instance: VMS[id] }])),
    modules: { shop: { address: VIP } },
  };
  const nodes = NODES.map((id) => ({ id, addresses: {} }));
  const request = { nodes, addressDriver: "gcp-alias-ip", addressSettings };
  const settings = await putClusterWith(cp, clusterId, request, moduleEntry("shop"));
  const voter = { moduleId: "shop", nodeId: "node2" };
  const vote = await arbiter.vote(
    { ...voter, clusterId, nodes: NODES, timers: TIMER_PROFILES[settings.timers] },
    {
      ...voter,
      id: "vote",
      storeId: cp.storeId,
      version: 0,
      pairDecision: null,
      kind: "firstPrimary",
      toEpoch: 1,
      historyId: "h",
      because: "person",
    },
  );
  expect(vote).toMatchObject({ value: { kind: "granted" } });
  return { clusterId, gcp, gateway };
}

test("one container moves two clusters' addresses through the SDK, whatever `client` is set to", async () => {
  const folder = folderForTest("mover-");
  await copyBundle("mover", folder);
  const tables = await EmulatedTables.start();
  onTestFinished(() => tables.stop());
  const queue = await EmulatedQueue.start();
  onTestFinished(() => queue.stop());
  const table = await tables.make();
  const deps = await openDepsOver({ table, tableId: "table", queue: { send: async () => {} } });
  const first = await addCustomer(deps, "first", "rest");
  const second = await addCustomer(deps, "second", "library");
  const mover = await Container.start(join(folder, "mover"), {
    AWS_REGION: "eu-west-1",
    AWS_ACCESS_KEY_ID: "test",
    AWS_SECRET_ACCESS_KEY: "test",
    AWS_ENDPOINT_URL_DYNAMODB: tables.endpoint,
    AWS_ENDPOINT_URL_SQS: new URL(queue.url).origin,
    GCE_METADATA_HOST: new URL(first.gateway.url).host,
    MIRRORFARM_TABLE: table.name,
    MIRRORFARM_TABLE_ID: "table",
    MIRRORFARM_QUEUE_URL: queue.url,
  });
  onTestFinished(() => mover.stop());
  mover.callMsMax = 60_000;
  for (const { clusterId, gcp, gateway } of [first, second]) {
    // A sweep returns after seconds, so a busy machine may need several.
    const body = JSON.stringify({ clusterId, isSweep: true, isPreflight: false });
    for (let sweep = 0; sweep < 6 && gcp.fabric.reached(VIP)[0] !== VMS.node2; sweep += 1) {
      await mover.invoke({ Records: [{ messageId: clusterId, body }] });
    }
    expect(gcp.fabric.reached(VIP), mover.log).toEqual([VMS.node2]);
    expect([...gateway.callers]).toEqual([identityOf(clusterId).serviceAccount]);
    expect([...gateway.libraries]).toEqual([expect.stringContaining("gapic/")]);
    expect(gcp.server.violations).toEqual([]);
  }
}, 120_000);
