/** Explains restic's error output. Its exit codes name a cause only from version 0.17 on. */
import { stripVTControlCharacters } from "node:util";
import { redact } from "../../platform/redaction.ts";

const DETAIL_LENGTH_MAX = 260;
export const DAMAGED = "the repository is damaged";

/** An error of `restic restore` that names no part of the repository. */
const onDestination = (cause: string): RegExp =>
  new RegExp(
    `^ignoring error for (?!.*(StreamPack|<(data|index)/|/data/\\w\\w/\\w{64})).*(${cause})`,
    "i",
  );

/** The first match applies. */
const CAUSES = [
  [
    "program",
    /failed to execute restic|env: .restic.: No such/,
    "restic is not installed: install the package restic",
  ],
  [
    "program",
    /"rclone": executable file not found/,
    "Azure needs rclone: install the package rclone",
  ],
  ["program", /"ssh": executable file not found/, "SFTP needs ssh: install the OpenSSH client"],
  [
    "key",
    /wrong password|no key found/,
    "wrong recovery key: pass this repository's key with --key-file",
  ],
  ["space", /^ignoring error.*no space left/i, "the disk to restore to is full"],
  [
    "destination",
    onDestination("no such file or directory$|unexpected content|invalid file size"),
    "another program, such as a cleanup job, has deleted or changed a file that was being restored: pause that program, then repeat the restore",
  ],
  [
    "destination",
    onDestination(
      ": (permission denied|operation not (permitted|supported)|read-only file system|(not|is) a directory|file (exists|name too long|too large)|input/output error|disk quota exceeded|invalid argument|too many (links|open files))$",
    ),
    "cannot write to the disk to restore to",
  ],
  ["space", /\/(tmp\/run-|restic\/cache\/).*no space left/i, "the node's state disk is full"],
  ["space", /\/dev\/shm\/restic-.*no space left/i, "/dev/shm on the node is full"],
  [
    "full",
    /no space left|quota|insufficient storage|minimum free d/i,
    "the backup target is full: free space there",
  ],
  [
    "locked",
    /already locked/,
    "another restic process has locked the repository, as a running restore does; an abandoned lock expires after 30 min",
  ],
  [
    "denied",
    /denied|forbidden|unauthorized|access key|signature|credentials|host key|read-only file|Auth\w+Fail/i,
    "the backup target refused access: check the credentials and their rights",
  ],
  [
    "unreachable",
    /dial tcp|connection (refused|timed out)|resolve host|no route|x509|timeout|unable to start the sftp/i,
    "the backup target is unreachable",
  ],
  [
    "absent",
    /repository does not exist|unable to open config file.*(not exist|no such file|doesn't exist|not found)/i,
    "there is no repository at this URL",
  ],
  [
    "damaged",
    /ciphertext|nonce is invalid|Unknown blob|unexpected content|invalid file size|contains errors|damaged|invalid data|does not match|not found in (the )?(repo|index)|((Load\w*|ReadFull)\(<|load <)(data|index|snapshot).*(no such file|not exist|EOF|too short|range|out of bounds)|^pack \w+:? (does not exist|unexpected|contains)|blob .*not (be )?found|tree \w+ (is not known|could not be loaded)|\/data\/\w\w\/\w{64}: no such|<data\/\w+> does not exist/i,
    DAMAGED,
  ],
] as const;

/** A damaged file may have a name such as `credentials` or `quota`. */
const withoutFileName = (line: string): string =>
  line
    .replace(/file ".*" blob|parts of .*(?= not found)/, "blob")
    .replace(/(?<=^ignoring error for ).*?: |"item":".*/, "");

export type ResticCause = (typeof CAUSES)[number][0] | "other";

export class ResticError extends Error {
  readonly kind: ResticCause;
  readonly detail: string;

  constructor(output: string) {
    const lines = redact(stripVTControlCharacters(output))
      .split(/\s*[\r\n]\s*/)
      .filter((line) => line !== "" && !/^([^\s{]+$|signal )/.test(line));
    const [kind = "other", pattern = /^Fatal|error/, text = "restic failed"] =
      CAUSES.find(([, cause]) => lines.some((line) => cause.test(withoutFileName(line)))) ?? [];
    const detail = (lines.find((line) => pattern.test(line)) ?? lines.at(-1) ?? "no output")
      .replace(/^\{.*"message":"(.*?)(\\n|"[,}]).*/, "$1")
      .replace("/proc/self/missing/", "/")
      .replace(/ returned error, retrying after \S+/, ":")
      .replace(/\b([0-9a-f]{8})[0-9a-f]{56}/g, "$1")
      .slice(0, DETAIL_LENGTH_MAX);
    super(kind === "program" || kind === "key" ? text : `${text} (${detail})`);
    this.kind = kind;
    this.detail = detail;
  }
}

/** The repository is missing, empty, or not the one that this node has used. */
export class RepositoryLost extends Error {}

export const hasCause = (error: unknown, kind: ResticCause): error is ResticError =>
  error instanceof ResticError && error.kind === kind;
