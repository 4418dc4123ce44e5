/** Queries a draft's nodes for existing installations of the template's application. */

import type { ModuleDraft } from "#model/contract/cluster/drafts.ts";
import type { ApiFailure } from "#model/contract/errors.ts";
import {
  DiscoverableTemplate,
  type Discovery,
  GENERIC_MIRROR,
  Installations,
} from "#model/contract/protect/installations.ts";
import type { Parameter } from "#model/module/parameters/declarations.ts";
import type { Values } from "#model/module/parameters/values.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";
import { askNodes, unansweredFailure } from "../diagnostics/ask-nodes.ts";
import { chooseHostName } from "./choose-host-name.ts";
import { chooseInstallation } from "./choose-installation.ts";

/** A module of a cluster; it need not exist yet. */
export interface DiscoveryTarget {
  readonly cp: ControlPlane;
  readonly cluster: ClusterRecord;
  readonly moduleId: string;
  readonly resumeKey?: string | undefined;
}

/** Undefined if the draft has nothing to discover. */
export async function discover(
  { cp, cluster, moduleId, resumeKey }: DiscoveryTarget,
  draft: ModuleDraft,
  parameters: readonly Parameter[],
  inherited: Values,
): Promise<Result<Discovery | undefined, ApiFailure>> {
  const installed = cluster.modules.find(({ id }) => id === moduleId);
  if (!("template" in draft.base) || !(draft.discover ?? installed === undefined))
    return ok(undefined);
  const nodeIds = draft.nodes ?? installed?.nodes ?? cluster.settings.nodes.map(({ id }) => id);
  if (draft.base.template === GENERIC_MIRROR) {
    const isGiven = inherited.has("hostname") || typeof draft.values?.["hostname"] === "string";
    if (isGiven || !parameters.some(({ name }) => name === "hostname")) return ok(undefined);
    const reports = await cp.reports.list(cluster.settings.id);
    const names = new Map(reports.map(({ id, value }) => [id, value.report.hostName]));
    return ok(chooseHostName(nodeIds, names, draft.dataFrom));
  }
  const template = DiscoverableTemplate.safeParse(draft.base.template).data;
  if (template === undefined) return ok(undefined);
  const { answers, missing } = await askNodes(cp, {
    clusterId: cluster.settings.id,
    nodeIds,
    question: () => ({ kind: "installation", template }),
    answer: Installations,
    // Never aborted: a disconnecting caller must not cause an installation with default values.
    signal: new AbortController().signal,
    resumeKey,
  });
  // The template's defaults could name another data directory than the slow node's installation has.
  const slow = missing.find(({ reason, text }) => reason === "timedOut" || /timed out/u.test(text));
  if (slow !== undefined) return err(unansweredFailure(slow));
  const userValues = new Map(inherited);
  for (const [name, value] of Object.entries(draft.values ?? {})) {
    if (value !== null) userValues.set(name, value);
  }
  const chosen = chooseInstallation({
    parameters,
    userValues,
    found: new Map(answers.map(({ nodeId, value }) => [nodeId, value])),
    dataFrom: draft.dataFrom,
  });
  const notes = [...missing.map(({ text }) => `not searched: ${text}`), ...chosen.notes];
  const values = { ...chosen.values };
  // Set only for a new module. As a template default, `*` would also make an installed PostgreSQL
  // listen on all addresses after its next update.
  if (
    template === "postgresql" &&
    installed === undefined &&
    !userValues.get("vip") &&
    !userValues.has("listen")
  ) {
    values["listen"] = "*";
    notes.push(
      "using listen=*: without a vip, clients or a load balancer connect to the nodes' own addresses",
    );
  }
  return ok({ ...chosen, values, notes: notes.slice(-40) });
}
