/** A preload hook that patches the product's sources to simulate a later release (release.ts). */
import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { RELEASE_FILE } from "./release.ts";

// libfaketime passes a shared lock to child processes (wall-clock.ts). A process killed while
// holding it would block the others forever; without the variable, each has its own lock.
delete process.env["FAKETIME_SHARED"];

/** Replacements by path suffix. Each original text must occur exactly once. */
const CHANGES: Readonly<
  Record<string, (releasesAhead: number) => readonly [original: string, replacement: string]>
> = {
  // The later release supports a newer protocol and its predecessor.
  "/model/contract/agent/protocol.ts": (releasesAhead) => [
    "{ oldest: 2, newest: 2 }",
    `{ oldest: ${1 + releasesAhead}, newest: ${2 + releasesAhead} }`,
  ],
  // It also sends unknown fields to peers and the control plane.
  "/model/quorum/node/peer-state-of.ts": () => ["protocol: 1,", "protocol: 1, ...{ news: true },"],
  "/node-agent/modules/mirror/status/module-report.ts": () => [
    'mode: "mirror",',
    'mode: "mirror", ...{ news: 1 },',
  ],
};

const releasesAhead = Number(readFileSync(RELEASE_FILE, "utf8"));
if (releasesAhead > 0) {
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      const change = Object.entries(CHANGES).find(([suffix]) => url.endsWith(suffix))?.[1](
        releasesAhead,
      );
      if (change === undefined) return loaded;
      const { source } = loaded;
      const text =
        typeof source === "string" ? source : new TextDecoder().decode(source ?? undefined);
      const parts = text.split(change[0]);
      if (parts.length !== 2)
        throw new Error(`${url}: the text to replace must occur exactly once`);
      return { ...loaded, source: parts.join(change[1]) };
    },
  });
}
