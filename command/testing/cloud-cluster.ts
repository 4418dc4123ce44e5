/**
 * A real control plane whose two nodes report existing VMs of an emulated cloud. A proxy in front of
 * it answers for their inspection and for the protect job.
 */

import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import type { CloudVm } from "#model/contract/agent/cloud-vm.ts";
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { ProtectionPlan } from "#model/contract/protect/protect.ts";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { SHOP_PLAN } from "#model/testing/protection-plan.ts";
import {
  EXISTING_NODES,
  existingMachine,
} from "../../demo/cloud-emulator/testing/provider/existing-vms.ts";
import {
  ACCOUNT,
  addressOf,
  type Json,
  type Vm,
} from "../../demo/cloud-emulator/testing/provider/layout.ts";
import { TestNode } from "../../functions/testing/test-node.ts";
import { report } from "../../functions/testing/test-report.ts";
import { call, TestServer } from "../../functions/testing/test-server.ts";
import { THIS_RELEASE } from "./this-release.ts";

/** The job of `broken` rolls back, and that of `slow` keeps running. */
const PORTS: Readonly<Record<string, number>> = {
  shop: 8080,
  wiki: 8081,
  broken: 8082,
  slow: 8083,
};

export async function startCloudCluster(cloud: Vm["cloud"], isInAws = false) {
  const nodes = EXISTING_NODES.map((id) => ({ id, addresses: { default: addressOf(id) } }));
  const server = await TestServer.start({
    cluster: { id: "prod", nodes, addressDriver: "arp", timers: "default" },
  });
  const agents = await Promise.all(nodes.map(({ id }) => TestNode.enrolled(server, id)));
  const reportMachine = (node: string, machine: CloudVm | undefined) =>
    agents[EXISTING_NODES.indexOf(node)]?.report({ ...report("STOP"), modules: [], machine });
  for (const { id } of nodes) await reportMachine(id, existingMachine(cloud, id));
  const planChanges: Partial<ProtectionPlan> = {};
  const started: ProtectionPlan[] = [];
  const jobs: Json[] = [];
  const preflight: { findings?: PreflightFinding[] } = {};

  function planOf({ units: [name] }: Json): ProtectionPlan {
    const ports = SHOP_PLAN.ports.map((port) => ({ ...port, port: PORTS[name] ?? 80 }));
    return { ...SHOP_PLAN, name, ports, values: { services: name }, ...planChanges };
  }
  function jobOf({ plan, dryRun }: Json): object {
    const state = dryRun ? "planned" : { broken: "failed", slow: "running" }[String(plan.name)];
    const times = { createdAtMs: 0, checkedAtMs: 0, deadlineMs: 0, finishedAtMs: null };
    const job = { id: "protect_1", kind: "protect", subject: plan.name, actor: "test", ...times };
    const answer = { ...job, state: state ?? "done", text: `job ${state ?? "done"}`, tasks: [] };
    if (dryRun) return answer;
    started.push(plan);
    jobs.push(answer);
    return answer;
  }
  const proxy = createServer(async (request, response) => {
    const { method = "", url = "" } = request;
    const body = await buffer(request);
    response.setHeaders(new Headers(THIS_RELEASE));
    const send = (value: object): void => void response.end(JSON.stringify(value));
    if (url.endsWith("/protection-plan")) return send(planOf(JSON.parse(String(body))));
    if (url.endsWith("/protections")) return send(jobOf(JSON.parse(String(body))));
    if (url.includes("kind=protect"))
      return send({ jobs: jobs.filter(({ subject }) => url.includes(subject)), next: null });
    if (url.endsWith("/address-preflight") && preflight.findings !== undefined)
      return send({ ...preflight, problems: [], permissions: null });
    const { authorization = "", "content-type": type = "" } = request.headers;
    const headers = { authorization, "content-type": type };
    const answer = await call(method, `${server.served.apiUrl}${url}`, { headers, body });
    if (isInAws && url === "/v1/provisioning")
      return send({ ...Object(answer.json), account: ACCOUNT, addressRoles: ["mover"] });
    response.writeHead(answer.status).end(answer.text);
  });
  const url = `http://127.0.0.1:${await listenOnLoopback(proxy)}`;
  return {
    server,
    environment: { MIRRORFARM_URL: url, MIRRORFARM_SECRET: server.secret },
    planChanges,
    /** With findings, the control plane does not check address settings with the cloud. */
    preflight,
    agents,
    /** The plans of the jobs that have started. */
    started,
    reportMachine,
    async stop(): Promise<void> {
      proxy.close();
      await server.stop();
    },
  };
}
