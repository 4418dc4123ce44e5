/** Builds the text of nftables rules and of `ip -batch` from nested lists. */
export type Lines = readonly (string | Lines)[];

export const TRANSPORT = "meta l4proto { tcp, udp }";
export const DNS = `${TRANSPORT} th dport 53`;
const SMALL_HOP_LIMITS = [4, 3, 2, 1];

export const when = (condition: boolean, ...lines: Lines): Lines => (condition ? lines : []);

export const linesText = (...lines: Lines): string =>
  lines
    .map((line) => (typeof line === "string" ? line : linesText(...line)))
    .filter((line) => line !== "")
    .join("\n");

export const table = (name: string, ...lines: Lines): string =>
  linesText(`table ${name} {`, lines, "}");

/** `hook` is null for a chain that only other chains reach. */
export const chain = (name: string, hook: string | null, ...rules: Lines): string =>
  linesText(`chain ${name} {`, when(hook !== null, `type ${hook};`), rules, "}");

/** Gives back the hops that a packet is about to lose. A metadata service allows only one or two. */
export const hopRules = (match: string, hops: number): Lines =>
  SMALL_HOP_LIMITS.map((limit) => `${match} ip ttl ${limit} ip ttl set ${limit + hops}`);
