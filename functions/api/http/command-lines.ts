/** Requests as the command line would make them: what the audit log shows, and people copy. */
import type { CommandRequest } from "#model/contract/commands.ts";
import { grantsText } from "#model/contract/grants.ts";
import type { ProviderSettings } from "#model/contract/people.ts";
import { SECRET } from "../../access/users/differences.ts";

/** One word of a command line, quoted where a shell would take it apart. */
export const word = (text: string): string =>
  /^[A-Za-z0-9_./:=,@%+-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;

const option = (name: string, value: string | undefined): readonly string[] =>
  value === undefined ? [] : [`--${name}`, word(value)];

/** `90d`, `36h`, `10m` or `5s`, rounded up: as the command line takes it. */
export function time(ms: number): string {
  const units = [
    [86_400_000, "d"],
    [3_600_000, "h"],
    [60_000, "m"],
  ] as const;
  const [unitMs, unit] = units.find(([one]) => ms % one === 0) ?? [1000, "s"];
  return `${Math.ceil(ms / unitMs)}${unit}`;
}

export const line = (clusterId: string | null, ...words: readonly string[]): string =>
  ["mirrorfarm", ...(clusterId === null ? [] : ["--cluster", clusterId]), ...words].join(" ");

/** What no command of its own does. A long body is left to standard input. */
export function apiLine(method: string, path: string, body: object): string {
  const text = JSON.stringify(body, (name, value) => (SECRET.test(name) ? "(hidden)" : value));
  return line(null, "api", method, path, "--data", text.length > 700 ? "-" : word(text));
}

/** A secret is left to standard input. */
export function lineOfProvider(settings: ProviderSettings): string {
  const { issuer, clientId, clientSecret, name, groups, groupsClaim, scope } = settings;
  const ofGroups = Object.entries(groups).flatMap(([group, grants]) =>
    option("group", `${group}:${grantsText(grants)}`),
  );
  return line(
    ...([null, "provider", "set", word(issuer), ...option("client-id", clientId)] as const),
    ...option("client-secret", clientSecret === undefined ? undefined : "-"),
    ...[...option("name", name), ...ofGroups],
    ...[...option("groups-claim", groupsClaim), ...option("scope", scope)],
  );
}

/** Pure. */
export function lineOfRequest(clusterId: string, m: string, request: CommandRequest): string {
  const { kind, node, forMs, confirm } = request;
  const lasting = forMs === undefined ? undefined : time(forMs);
  const why = option("reason", request.reason?.slice(0, 300));
  const sure = confirm === undefined ? [] : ["--yes", "--confirm", word(confirm)];
  const say = (...words: readonly string[]) => line(clusterId, ...words);
  switch (kind) {
    case "start":
    case "stop":
    case "restart":
    case "drain": {
      const from = option("data-from", request.dataFrom);
      const to = option("to", request.version?.toString());
      if (to.length > 0) return say("module", "rollback", m, ...to, ...from);
      const discard = option("discard", request.aside?.discard);
      return say("module", kind, m, ...option("node", node), ...from, ...discard);
    }
    case "switchover": {
      const named = option("confirm", confirm);
      return say("module", "switch", m, ...option("to", node), ...named);
    }
    case "force-primary":
      return say("module", kind, m, ...option("to", node), ...sure, ...why);
    case "full-resync":
      return say("replication", "resync", m, "--full", ...option("node", node), ...sure);
    case "verify":
      return say("replication", "verify", m);
    case "verify-cancel":
      return say("replication", "verify", m, "--cancel");
    case "repair":
      return say(
        "replication",
        "repair",
        m,
        ...(request.paths ?? []).map(word),
        ...option("from", request.dataFrom),
      );
    case "aside-restore":
    case "aside-purge": {
      const which = [...option("set", request.aside?.set), ...option("to", request.aside?.to)];
      return say("replication", ...kind.split("-"), m, ...option("node", node), ...which, ...sure);
    }
    case "checker-disable":
    case "checker-enable": {
      const scope = [...option("node", node), ...option("for", lasting)];
      return say(...kind.split("-"), m, request.checker ?? "", ...scope);
    }
    case "hold":
      return say("replication", "hold", m, ...option("node", node), ...option("for", lasting));
    case "maintenance-on":
      return say("module", "maintenance", "on", m, ...option("for", lasting), ...why);
    case "maintenance-off":
      return say("module", "maintenance", "off", m, ...why);
  }
}
