/** Attested joins, and the rules that allow machines to use them. */

import { ruleText } from "#model/contract/access/attested-join.ts";
import { enrolmentApi } from "#model/contract/routes/enrolment.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { ok } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { isSameRecord } from "../../state/collection.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";

/** Called by agents. */
export const joinRoutes = ({ attestation }: Pick<ApiDeps, "attestation">): readonly Route[] => [
  route(enrolmentApi.challenge, {
    change: null,
    summary: "Creates a single-use challenge for joining with a cloud instance identity.",
    handle: async () => ok(await attestation.challenge()),
  }),
  route(enrolmentApi.attest, {
    change: null,
    summary: "Issues a node certificate for a cloud instance identity and a signing request.",
    handle: ({ body }) => attestation.join(body),
  }),
];

/** Called by operators. */
export const machineRoutes = (deps: ApiDeps): readonly Route[] => [
  route(nodeApi.getMachines, {
    summary: "Lists the machines allowed to join as this node without a token.",
    async handle({ params }) {
      const cluster = await findCluster(deps, params.c);
      if (!cluster.ok) return cluster;
      return ok((await deps.cp.machines.read(params.c, params.n))?.value ?? { machines: [] });
    },
  }),
  route(nodeApi.allowMachines, {
    summary: "Sets the machines allowed to join without a token. The node need not exist yet.",
    change: {
      command: ({ params: { c, n }, body: { machines, replaces } }) => {
        const named = machines.flatMap((rule) => [`--${rule.cloud}`, shellWord(ruleText(rule))]);
        const options = replaces === true ? [...named, "--replaces"] : named;
        return line(c, "node", "allow", n, ...(options.length === 0 ? ["--nobody"] : options));
      },
      readState: async ({ params: { c, n } }) => (await deps.cp.machines.read(c, n))?.value ?? null,
      recordVersion: ({ params: { c, n } }) => deps.cp.machines.version(c, n),
    },
    async handle({ params: { c, n }, body, caller }) {
      const cluster = await findCluster(deps, c);
      if (!cluster.ok) return cluster;
      await deps.publicEndpoints?.authorize(deps.agentUrl());
      const stored = (await deps.cp.machines.read(c, n))?.value ?? { machines: [] };
      if (isSameRecord(stored, { ...body, former: stored.former })) return ok(stored);
      const changed = await deps.cp.machines.change(c, n, (current) =>
        ok({ ...body, ...(current?.former === undefined ? {} : { former: current.former }) }),
      );
      if (!changed.ok) return changed;
      const allowed = body.machines.map((rule) => `${rule.cloud} ${ruleText(rule)}`).join(", ");
      const text = `machines allowed to join as ${n} without a token: ${allowed === "" ? "none" : allowed}`;
      await deps.cp.events.emit(c, {
        kind: "configurationChanged",
        severity: "U",
        nodeId: n,
        actor: actorOf(caller),
        text,
      });
      return changed;
    },
  }),
];
