/** Prints a violation as its moves, with the state after each. */

import { Budgets, NO_FAULTS } from "./budgets.ts";
import { Driver } from "./driver.ts";
import type { ExploredNode } from "./explored-node.ts";
import { durableOf, IDS, type World } from "./explored-world.ts";
import { lacksWrites } from "./ledger.ts";
import { eachMove, type Move } from "./moves.ts";
import { BUDGET_RESET, type SearchOptions, type Violation } from "./search.ts";
import { initialWorld } from "./start.ts";

type ReplayOptions = Pick<
  SearchOptions,
  "hasSharedClock" | "resetsWhenIdle" | "budget" | "hasTieBreaker" | "isHostLost"
>;

export function counterexampleOf(violation: Violation, options: ReplayOptions): readonly string[] {
  if (violation.moves.length === 0) return [`so: ${violation.invariant}`];
  for (const id of IDS) {
    const lines = replay(initialWorld(id, options), violation.moves, options);
    if (lines !== null) return [...lines, `so: ${violation.invariant}`];
  }
  return violation.moves;
}

function replay(
  start: World,
  moves: readonly string[],
  { budget, ...options }: ReplayOptions,
): readonly string[] | null {
  const driver = new Driver(options);
  const budgets = new Budgets(budget);
  const lines = ["A pair in sync:", ...describeWorld(start)];
  let w = start;
  let budgetIndex = 0;
  for (const [i, text] of moves.entries()) {
    if (text === BUDGET_RESET) {
      lines.push(`${i + 1}. ${text}`);
      budgetIndex = 0;
      continue;
    }
    const found: Move[] = [];
    eachMove(driver, w, budgets.all[budgetIndex] ?? NO_FAULTS, (move) => found.push(move));
    const move = found.find((one) => one.text === text);
    if (move === undefined) return null;
    lines.push(`${i + 1}. ${text}`);
    if (move.after instanceof Error) return lines;
    w = move.after;
    budgetIndex = budgets.after(budgetIndex, move.faults);
    lines.push(...describeWorld(w));
  }
  return lines;
}

function describeWorld(w: World): readonly string[] {
  const { record, ledger, strays } = w;
  const grant = record?.grant ? `, lease held by ${record.grant.holder}` : "";
  const recorded =
    record === null
      ? "no record"
      : `epoch ${record.epoch} of ${record.primary}, in sync {${record.inSync}}${grant}`;
  const incomplete = IDS.filter((id) => lacksWrites(ledger, id));
  const writes =
    incomplete.length > 0 ? `; ${incomplete.join(" and ")} lacks acknowledged writes` : "";
  const cut = strays.cut.length > 0 ? `; cut: ${strays.cut.join(" ")}` : "";
  return [
    ...IDS.map((id) => nodeLine(id, w.nodes[id])),
    `     witness: ${recorded}${writes}${cut}`,
  ];
}

function nodeLine(id: string, node: ExploredNode): string {
  const durable = durableOf(node);
  const marks = [
    durable?.outdated ? "outdated" : "",
    durable?.isUnclean ? "unclean" : "",
    durable?.joining ? `joining ${durable.joining}` : "",
    ...(durable?.lentVote === undefined ? [] : ["has lent its vote"]),
    ...(durable?.standingVotes.map((vote) => `holds a standing vote of ${vote.from}`) ?? []),
    (durable?.asked ?? 0) > 0 ? `asked for ${durable?.asked}` : "",
    durable?.pairVote ? `voted for ${durable.pairVote.terms.epoch}` : "",
  ].filter((mark) => mark !== "");
  const saved = `epoch ${durable?.epoch} of ${durable?.primary} {${durable?.inSync}}`;
  const flags = marks.length > 0 ? ` (${marks.join(", ")})` : "";
  if (node.kind === "dead") return `     ${id}: dead; on its disk ${saved}${flags}`;
  const { data, isFenced, links } = node.shell;
  const acks =
    data.kind === "serve"
      ? data.ackBy.length === 0
        ? " alone"
        : ` with ${data.ackBy.join(" and ")}`
      : "";
  const activity =
    data.kind === "refuse" ? "" : `, ${data.kind}s${acks}${isFenced ? ", fenced" : ""}`;
  const stream = Object.entries(links).map(([peer, link]) => `, stream to ${peer} ${link}`);
  return `     ${id}: ${node.state.role.kind}${activity}${stream.join("")}; ${saved}${flags}`;
}
