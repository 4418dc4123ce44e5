/** `mirrorfarm protect` takes over Debian's applications, given only unit names, an address and an empty node. */
// @module-tag part

import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { Preflight } from "#model/contract/diagnostics/preflight.ts";
import type { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { waitFor } from "../../../lab/command.ts";
import { LAB_VIP } from "../../../lab/lab.ts";
import type { Site } from "../../../site/site.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { APPLICATIONS } from "./applications.ts";
import { Deployment, siteOptions } from "./deployment.ts";

const TEST_MS_MAX = 900_000;
const DOCTOR_MS_MAX = 90_000;
const POLL_MS = 1_000;
/** The deployment gives node2 accounts of its own, and node1 the client's files. */
const OF_THE_SYSTEM = /^this node's system differs from/;

/** The lines that status prints below its table. */
const warningsIn = ({ nodes, modules }: ClusterSnapshot): readonly string[] => [
  ...nodes.flatMap(({ id, warnings }) => warnings.map((text) => `${id}: ${text}`)),
  ...[...nodes, ...modules.flatMap((module) => module.nodes)]
    .flatMap(({ problems = [] }) => problems)
    .map(({ text }) => text),
];

/** The warnings that status shows beside a Protected module at any time during `work`. */
async function warningsDuring(site: Site, work: () => Promise<void>): Promise<readonly string[]> {
  const warnings = new Set<string>();
  let isWorking = true;
  const watch = async (): Promise<void> => {
    for (; isWorking; await sleep(POLL_MS)) {
      const snapshot = await site.snapshot();
      if (snapshot.modules.some(({ health }) => health === "Protected"))
        for (const text of warningsIn(snapshot)) warnings.add(text);
    }
  };
  await Promise.all([
    watch(),
    work().finally(() => {
      isWorking = false;
    }),
  ]);
  return [...warnings];
}

/** Doctor's failed checks. A check that is still unknown gets time to finish, but a red one does not. */
async function doctorFindings(site: Site, module: string): Promise<Preflight["findings"]> {
  let findings: Preflight["findings"] = [];
  const hasResult = async (): Promise<boolean> => {
    const report = Preflight.parse(
      JSON.parse((await site.tryCli(`doctor ${module} --json`)).stdout),
    );
    findings = report.findings.filter(
      ({ outcome, text }) => outcome !== "green" && !OF_THE_SYSTEM.test(text),
    );
    return report.outcome === "red" || findings.length === 0;
  };
  await waitFor(() => `doctor: ${JSON.stringify(findings)}`, hasResult, DOCTOR_MS_MAX, 3 * POLL_MS);
  return findings;
}

describe.each(Object.keys(APPLICATIONS))("%s", (name) => {
  const application = APPLICATIONS[name];
  if (application === undefined)
    throw new Error(`no application "${name}"; there are ${Object.keys(APPLICATIONS).join(", ")}`);
  const { units, processes, nodeUnits = [], notReplicated, isTuned, release } = application;
  const { readyConfiguration } = application;
  const root: Record<string, string> = {};
  const site = useSite(
    { ...siteOptions(application), ...(application.isMinimal && { root }) },
    async (site) => {
      if (application.isMinimal) root["node1"] = root["node2"] = await debianRoot(12, "minimal");
      await site.up();
    },
  );
  const deployment = new Deployment(site, application);

  async function protect(): Promise<string> {
    const { code, stdout, stderr } = await site.tryCli(
      `protect ${units.join(" ")} --vip ${LAB_VIP} --yes`,
    );
    if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(stdout, stderr);
    expect([code, stdout + stderr]).toEqual([
      0,
      expect.stringMatching(/In a rehearsal on node2, \S+ started/),
    ]);
    if (readyConfiguration) expect(stdout.split("Not replicated")[0]).toContain(readyConfiguration);
    if (notReplicated) {
      const [plan, differences] = stdout.split("Other differences between the nodes");
      expect(plan).not.toContain(notReplicated);
      expect(differences).toContain(notReplicated);
    }
    deployment.address = LAB_VIP;
    const { modules } = await site.snapshot();
    expect(modules).toMatchObject([{ health: "Protected" }]);
    return modules.map(({ id }) => id).join();
  }

  /** The client finds everything on `node`, and adds a record and a change there. */
  async function checkService(node: string, module?: string): Promise<void> {
    await deployment.verify();
    await deployment.write();
    await deployment.change(node, module);
    if (module && isTuned) await site.on(node, isTuned);
    await eventually(() => deployment.processesOn(node)).toEqual(processes);
  }

  async function checkPair(module: string, standby: string): Promise<void> {
    await site.waitForHealth(module, "Protected");
    expect(await deployment.processesOn(standby), `processes on ${standby}`).toEqual([]);
    for (const unit of nodeUnits) await site.onNodes(`systemctl is-active ${unit}`);
    expect(await doctorFindings(site, module)).toEqual([]);
  }

  /** Without the module, only node1 has the host name under which the application keeps its data. */
  async function checkRemoval(module: string): Promise<void> {
    const unconfirmed = await site.tryCli(`module uninstall ${module}`);
    const needsNode1 = readyConfiguration === undefined;
    expect(unconfirmed.stderr.includes("switch over to node1"), unconfirmed.stderr).toBe(
      needsNode1,
    );
    await site.cli(`module switch ${module}`);
    await site.cli(`module uninstall ${module} --yes --confirm ${module}`);
    const leftovers = `findmnt -rno TARGET -t fuse.mirrorfarm || true
      find /etc/systemd/system /run/systemd/system -name '*mirrorfarm-${module}*.conf'`;
    await eventually(() => site.onNodes(leftovers)).toEqual(["", ""]);
    await site.on("node1", `systemctl start ${units.join(" ")}`);
    deployment.address = site.lab.network.address("node1");
    await checkService("node1");
    await deployment.verify();
    expect(await deployment.processesOn("node2"), "processes on node2").toEqual([]);
  }

  async function scenario(): Promise<void> {
    const module = await protect();
    await checkService("node1", module);
    await checkPair(module, "node2");

    await site.cli(`module switch ${module}`);
    await checkService("node2", module);
    await deployment.writeBack("node2");
    await checkPair(module, "node1");

    if (release) {
      await deployment.release("node2");
      await site.cli(`module sync ${module}`);
      await site.waitForHealth(module, "Protected");
    }
    await deployment.writeAndPowerOff("node2");
    await checkService("node1", module);
    await site.boot("node2");
    await checkPair(module, "node2");

    await site.cli(`module switch ${module}`);
    await checkService("node2", module);
    await deployment.verify();
    await checkPair(module, "node1");

    await checkRemoval(module);
  }

  test(
    "keeps its records and settings through a switchover, a power cut, the way back and removal",
    async () => {
      await deployment.setUp("node1");
      await deployment.write();
      await deployment.write();
      // A comparison during the installation finds php8.2-mbstring, but not yet php-mbstring.
      const isOfRelease = (text: string) =>
        release && /differs from node2: .*(php[\d.]*|python3)-/.test(text);
      expect(
        (await warningsDuring(site, scenario)).filter(
          (text) =>
            !isOfRelease(text) && !OF_THE_SYSTEM.test(text) && !text.includes("not been compared"),
        ),
      ).toEqual([]);
    },
    TEST_MS_MAX,
  );
});
