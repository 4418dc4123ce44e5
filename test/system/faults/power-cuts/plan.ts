/** Plans the power cuts of one run. A seed fixes their order and delays, but not the scheduling of the machines. */
import { randomOf } from "../../../../node-agent/storage/resync/testing/random-writer.ts";

const VICTIMS = ["primary", "secondary", "both"] as const;
/** The maximum delay of a cut after each triggering event. In sync, it exceeds the 10 s between durable checkpoints. */
const DELAY_MS_MAX = { inSync: 12_000, boot: 3000, resync: 400 };

export type Cut = {
  readonly victim: (typeof VICTIMS)[number];
  readonly after: keyof typeof DELAY_MS_MAX;
  readonly delayMs: number;
  /** The victim stays off until the other node has acknowledged writes alone. */
  readonly staysOff: boolean;
};

/** A round's first cut hits an in-sync pair, and its further cuts interrupt the recovery. */
export function planRounds(seed: number, cuts: number): Cut[][] {
  const random = randomOf(seed);
  const randomBelow = (bound: number): number => Math.floor(random() * bound);
  const victims: Cut["victim"][] = [];
  const draw = (after: Cut["after"]): Cut => {
    if (victims.length === 0) victims.push(...VICTIMS);
    const [victim = "both"] = victims.splice(randomBelow(victims.length), 1);
    return {
      victim,
      after,
      // Most delays are short.
      delayMs: Math.round(random() ** 4 * DELAY_MS_MAX[after]),
      staysOff: after === "inSync" && victim !== "both" && randomBelow(3) > 0,
    };
  };
  const rounds: Cut[][] = [];
  for (let remaining = cuts; remaining > 0;) {
    const triggers = (["inSync", "resync", randomBelow(2) ? "boot" : "resync"] as const).slice(
      0,
      remaining,
    );
    const round = triggers.slice(0, rounds.length === 0 ? 2 : 1 + randomBelow(3)).map(draw);
    rounds.push(round);
    remaining -= round.length;
  }
  return rounds;
}
