import { FAULTS, SWARM } from "./faults/all.ts";
import { Prng } from "./prng.ts";

/** A scheduled fault. It is plain data, so that a plan can be printed and minimised. */
export type PlannedFault = {
  readonly id: number;
  readonly atMs: number;
  readonly name: string;
  readonly lastsMs: number;
};
/** A burst of writes and faults, followed by a repair and a quiet stretch. */
export type Episode = {
  readonly atMs: number;
  readonly lastsMs: number;
  readonly writesPerSecond: number;
  /** An upper bound: the quiet stretch ends once the world has been idle for `idleMs`. */
  readonly quietMs: number;
  readonly idleMs: number;
};

export const SYNC_MODES = ["write", "disk", "fsync"] as const;

export type Plan = {
  readonly seed: number;
  readonly lastsMs: number;
  readonly addressMovedBy: "nodes" | "cloud";
  readonly defaultPrimary: "alone" | "a";
  readonly maxLoop?: number | null;
  readonly sync: (typeof SYNC_MODES)[number];
  /** Adds a second module on the same nodes, which prefers the other node. */
  readonly hasSecondModule: boolean;
  /** The final healing first restores only the witness and one up-to-date node. */
  readonly healsMajorityFirst: boolean;
  readonly tieBreakerAfterMs?: number;
  readonly faults: readonly PlannedFault[];
  readonly episodes: readonly Episode[];
};

export const FAULT_NAMES: readonly string[] = FAULTS.map(({ name }) => name);
const CRASHES = FAULTS.filter(({ name }) => name === "crashPoint");

/** A fault-free start, so that there are writes to lose. */
const FIRST_MS = 3_000;
const EPISODE_MS = [20_000, 90_000] as const;
/** Runs of several hours test long-term effects, with fewer and shorter episodes. */
const SHORT_EPISODE_MS = [8_000, 30_000] as const;
const QUIET_MS = [600_000, 6_000_000] as const;
/** The idle time before an episode is random, so that faults hit timers in every phase. */
const IDLE_MS_MAX = 8_000;

/**
 * Swarm testing (Groce et al., 2012): each seed draws its own subset of fault kinds, at most three
 * for half of the seeds, and its own fault rate. Faults come in episodes during which the
 * application writes, separated by quiet stretches. `only` fixes the kinds.
 */
export function planOf(seed: number, hours: number, only: readonly string[] | null = null): Plan {
  const prng = new Prng(seed).fork("plan");
  const lastsMs = hours * 3_600_000;
  const kinds = prng.chance(0.5) ? prng.int(1, 3) : prng.int(4, SWARM.length);
  const sampled = prng.sample(SWARM, kinds);
  // A crash between two steps breaks protocols most often, so it gets extra weight.
  const drawn = prng.chance(0.3) ? [...sampled, ...CRASHES] : sampled;
  const chosen = only === null ? drawn : FAULTS.filter(({ name }) => only.includes(name));
  const gapMs = prng.pick([1500, 5000, 15_000]);
  const faults: PlannedFault[] = [];
  const episodes: Episode[] = [];
  const idlePrng = prng.fork("calm");
  const isShort = hours < 0.5;
  const [shortestMs, longestMs] = isShort ? EPISODE_MS : SHORT_EPISODE_MS;
  for (let atMs = FIRST_MS; atMs < lastsMs;) {
    const episodeMs = Math.min(prng.between(shortestMs, longestMs), lastsMs - atMs);
    const writesPerSecond = prng.pick([1, 3, 10]);
    for (let t = atMs + prng.between(500, 4000); t < atMs + episodeMs;) {
      const fault = prng.pick(chosen);
      const [short, long] = fault.lastsMs;
      // Log-uniform, so that short and long faults are equally likely.
      const faultMs = short === 0 ? 0 : short * (long / short) ** prng.next();
      faults.push({ id: faults.length, atMs: t, name: fault.name, lastsMs: faultMs });
      t += gapMs * prng.between(0.1, 2);
    }
    // Long histories have long quiet stretches, like real clusters.
    const quietMs = isShort ? prng.between(0, 60_000) : prng.between(...QUIET_MS);
    const idleMs = idlePrng.between(0, IDLE_MS_MAX);
    episodes.push({ atMs, lastsMs: episodeMs, writesPerSecond, quietMs, idleMs });
    atMs += episodeMs + quietMs;
  }
  return {
    seed,
    lastsMs,
    faults,
    episodes,
    addressMovedBy: prng.pick(["nodes", "cloud"]),
    defaultPrimary: prng.pick(["alone", "alone", "a"]),
    healsMajorityFirst: prng.chance(0.2),
    hasSecondModule: prng.chance(0.15),
    sync: prng.pick(SYNC_MODES),
    maxLoop: prng.pick([null, null, 3]),
  };
}

/** Turns the tie-breaker on with a short delay, and adds an outage of the witness to each episode. */
export function withTieBreaker(plan: Plan): Plan {
  const prng = new Prng(plan.seed).fork("tie-breaker");
  const outages = plan.episodes.map(({ atMs, lastsMs }, index) => ({
    id: plan.faults.length + index,
    atMs,
    name: "witnessAway",
    lastsMs: prng.between(15_000, 15_000 + lastsMs),
  }));
  const tieBreakerAfterMs = prng.pick([1000, 4000, 10_000]);
  return { ...plan, tieBreakerAfterMs, faults: [...plan.faults, ...outages] };
}
