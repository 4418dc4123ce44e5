/** Formats requests as equivalent CLI commands for the audit log. */

import { grantsText } from "#model/contract/access/grants.ts";
import type { ProviderSettings } from "#model/contract/access/users.ts";
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { SECRET } from "../../access/users/differences.ts";

const option = (name: string, value: string | undefined): readonly string[] =>
  value === undefined ? [] : [`--${name}`, shellWord(value)];

/** Formats a CLI duration, rounded up: `90d`, `36h`, `10m` or `5s`. */
export function time(ms: number): string {
  const units = [
    [86_400_000, "d"],
    [3_600_000, "h"],
    [60_000, "m"],
  ] as const;
  const [unitMs, unit] = units.find(([size]) => ms % size === 0) ?? [1000, "s"];
  return `${Math.ceil(ms / unitMs)}${unit}`;
}

export const line = (clusterId: string | null, ...words: readonly string[]): string =>
  ["mirrorfarm", ...(clusterId === null ? [] : ["--cluster", clusterId]), ...words].join(" ");

/** For requests without a dedicated command. A long body is shown as `-` (standard input). */
export function apiLine(method: string, path: string, body: object): string {
  const text = JSON.stringify(body, (name, value) => (SECRET.test(name) ? "(hidden)" : value));
  return line(null, "api", method, path, "--data", text.length > 700 ? "-" : shellWord(text));
}

/** The client secret is shown as `-` (standard input). */
export function providerCommandLine(settings: ProviderSettings): string {
  const { issuer, clientId, clientSecret, name, groups, groupsClaim, scope } = settings;
  const groupOptions = Object.entries(groups).flatMap(([group, grants]) =>
    option("group", `${group}:${grantsText(grants)}`),
  );
  return line(
    ...([null, "provider", "set", shellWord(issuer), ...option("client-id", clientId)] as const),
    ...option("client-secret", clientSecret === undefined ? undefined : "-"),
    ...[...option("name", name), ...groupOptions],
    ...[...option("groups-claim", groupsClaim), ...option("scope", scope)],
  );
}

export function moduleCommandLine(clusterId: string, m: string, request: CommandRequest): string {
  const { kind, node, forMs, confirm } = request;
  const duration = forMs === undefined ? undefined : time(forMs);
  const reason = option("reason", request.reason?.slice(0, 300));
  const confirmation = confirm === undefined ? [] : ["--yes", "--confirm", shellWord(confirm)];
  const format = (...words: readonly string[]) => line(clusterId, ...words);
  switch (kind) {
    case "start":
    case "stop":
    case "restart":
    case "drain": {
      const from = option("data-from", request.dataFrom);
      const to = option("to", request.version?.toString());
      if (to.length > 0) return format("module", "rollback", m, ...to, ...from);
      const discard = option("discard", request.aside?.discard);
      const keep = kind === "start" && request.keepsVersion === true ? ["--keep-version"] : [];
      return format("module", kind, m, ...option("node", node), ...from, ...discard, ...keep);
    }
    case "switchover": {
      const named = option("confirm", confirm);
      return format("module", "switch", m, ...option("to", node), ...named);
    }
    case "force-primary":
      return format("module", kind, m, ...option("to", node), ...confirmation, ...reason);
    case "full-resync":
      return format("replication", "resync", m, "--full", ...option("node", node), ...confirmation);
    case "verify":
      return format("replication", "verify", m);
    case "verify-cancel":
      return format("replication", "verify", m, "--cancel");
    case "repair":
      return format(
        "replication",
        "repair",
        m,
        ...(request.paths ?? []).map(shellWord),
        ...option("from", request.dataFrom),
      );
    case "aside-restore":
    case "aside-purge": {
      const selection = [...option("set", request.aside?.set), ...option("to", request.aside?.to)];
      return format(
        "replication",
        ...kind.split("-"),
        m,
        ...option("node", node),
        ...selection,
        ...confirmation,
      );
    }
    case "checker-disable":
    case "checker-enable": {
      const scope = [...option("node", node), ...option("for", duration)];
      return format(...kind.split("-"), m, request.checker ?? "", ...scope);
    }
    case "hold":
      return format("replication", "hold", m, ...option("node", node), ...option("for", duration));
    case "maintenance-on":
      return format("module", "maintenance", "on", m, ...option("for", duration), ...reason);
    case "maintenance-off":
      return format("module", "maintenance", "off", m, ...reason);
  }
}
