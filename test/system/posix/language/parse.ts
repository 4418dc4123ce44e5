/**
 * Parses the files of cases/. Each holds a family of cases, with one call per line:
 *
 *     # open: making and opening files     the family's title
 *     disk: small                          the disk setup (disks.ts); `ordinary` by default
 *
 *     ## O_EXCL refuses an existing name   a case
 *     put a x                              a call that must succeed
 *     f = open a RDWR                      names the returned descriptor
 *     open a CREAT|EXCL -> EEXIST          a call and its expected result
 *     alice: cat a -> x                    runs in another actor's process
 *     alice: & flock f EX                  runs in the background
 *     alice: wait -> 0                     collects the background call's result
 *     ioctl f GETFLAGS -> ? | mount ENOTTY the mount's result, if it differs
 *     why: Inode flags are not replicated. describes the difference for the manual
 *
 * `files: d/keep 1000` creates d/keep0 to d/keep999 before mounting.
 * `long: yes` puts the case outside the core.
 * `-> *` accepts any result that is equal on ext4 and the mount; `-> ?` accepts any result.
 * Each case runs in an empty, world-writable folder. `calls/` defines the calls, text.ts the quoting.
 */
import { words } from "./text.ts";

export const ACTORS = ["root", "other", "alice", "bob"] as const;
/** `root` and `other` run as root, `alice` and `bob` as ordinary users (actors.ts). */
export type Actor = (typeof ACTORS)[number];

export type Step = {
  readonly actor: Actor;
  /** A later `wait` step collects the result. */
  readonly isBackground: boolean;
  /** The name for the returned descriptor. */
  readonly name: string | null;
  readonly call: string;
  readonly words: readonly string[];
  /** The expected result. Null accepts any success. */
  readonly expected: string | null;
  /** The mount's result, if it is known to differ. */
  readonly expectedOnMount: string | null;
  /** The source line without the expected result. */
  readonly text: string;
};

export type Case = {
  readonly name: string;
  readonly steps: readonly Step[];
  /** Empty files to create beforehand. */
  readonly files: { readonly prefix: string; readonly count: number } | null;
  /** Takes too long for `npm test`. */
  readonly isLong: boolean;
  /** The known difference, as Markdown for docs/reference/posix.md. */
  readonly why: string | null;
};

export type Family = {
  readonly title: string;
  /** The disk setups (disks.ts) on which each case runs. */
  readonly diskKinds: readonly string[];
  readonly cases: readonly Case[];
};

const STEP = /^(?:(root|other|alice|bob):\s*)?(&\s*)?(?:(\w+)\s*=\s+)?(.*)$/;

const isActor = (text: string | undefined): text is Actor => ACTORS.some((actor) => actor === text);

export function parseStep(line: string): Step {
  const [text = "", result = null] = line.split(" -> ");
  const [expected = null, onMount = null] = result?.split(" | mount ") ?? [];
  const [, actor, ampersand, name = null, rest = ""] = STEP.exec(text.trim()) ?? [];
  const [call = "", ...parameters] = words(rest);
  if (call === "") throw new Error(`no call in ${line}`);
  return {
    actor: isActor(actor) ? actor : "root",
    isBackground: ampersand !== undefined,
    name,
    call,
    words: parameters,
    expected: expected?.trim() ?? null,
    expectedOnMount: onMount?.trim() ?? null,
    text: text.trim(),
  };
}

export function parseFamily(text: string): Family {
  const [head = "", ...sections] = text.split(/^## /m);
  const title = /^# (.*)$/m.exec(head)?.[1];
  if (title === undefined) throw new Error("a family begins with # and its title");
  const diskKinds = /^disk: (.*)$/m.exec(head)?.[1] ?? "ordinary";
  return { title, diskKinds: diskKinds.split(" "), cases: sections.map(parseCase) };
}

function parseCase(section: string): Case {
  const [name = "", ...lines] = section.split("\n").map((line) => line.trim());
  const steps: Step[] = [];
  let why: string | null = null;
  let files: Case["files"] = null;
  let isLong = false;
  for (const line of lines) {
    if (line === "" || line.startsWith("#")) continue;
    const [, prefix, count] = /^files: (\S+) (\d+)$/.exec(line) ?? [];
    if (prefix !== undefined) files = { prefix, count: Number(count) };
    else if (line === "long: yes") isLong = true;
    else if (line.startsWith("why: ")) why = line.slice(5);
    else steps.push(parseStep(line));
  }
  if (steps.length === 0) throw new Error(`${name}: no calls`);
  const hasDifference = steps.some((step) => step.expectedOnMount !== null);
  if (hasDifference && why === null)
    throw new Error(`${name}: a known difference needs a "why:" line`);
  return { name, steps, files, isLong, why };
}
