/** A copy of a project in the control plane, from which a lost directory is restored. */

import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, matchesGlob, posix } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import * as z from "zod/mini";
import { PROJECT_COPY_CHARACTERS_MAX, type StoredProject } from "#model/contract/jobs/updates.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { utcText } from "#model/shared/utc-text.ts";
import { confirmDanger } from "../../shared/confirm.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Session } from "../../shared/session.ts";
import { plain } from "../../shared/terminal.ts";
import { loginsOf } from "../choices.ts";
import {
  ADMIN_PASSWORD_FILE,
  CA_KEY_FILE,
  CHOICES_FILE,
  CONSOLE_FILES,
  LOCK_FILE,
  PASSWORD_FILE,
  readChoices,
} from "../project-files.ts";
import { directoryOf, type ProjectOptions } from "./project.ts";

export const STATE_FILE = "terraform.tfstate";
/** An update needs both. The control plane has the key of the database's certificate anyway. */
const ALWAYS_COPIED = [STATE_FILE, CA_KEY_FILE];
const NEVER_COPIED = ["*password*", "*.key", ".git", "node_modules", "cdk.out", ".terraform"];
const BYTES_MAX = 16 * 2 ** 20;
/** Terraform reads these again when it refreshes the state. */
const STORAGE_KEYS = /^(primary|secondary)_\w*(access_key|connection_string)$/;

/** Contents with one character a byte, by relative path. */
const Files = z.record(z.string().check(z.regex(/^(?!\/|.*\.\.)[^\\:]+$/)), z.string());

const withoutKeys = (state: Buffer): Buffer =>
  Buffer.from(
    JSON.stringify(JSON.parse(state.toString() || "{}"), (name, value) =>
      STORAGE_KEYS.test(name) ? "" : value,
    ),
  );

/** Leaves out what Git ignores, except `ALWAYS_COPIED`. */
export function packProject(directory: string): string {
  const ignoreFile = join(directory, ".gitignore");
  const ignored = (existsSync(ignoreFile) ? readFileSync(ignoreFile, "utf8") : "")
    .split(/\r?\n/)
    .map((line) => line.trim().replace(/^\/|\/$/g, ""))
    .filter((line) => /^[^#!]/.test(line))
    .concat(
      NEVER_COPIED,
      "*.tfstate*",
      "*.tfplan",
      ".terraform.tfstate*",
      LOCK_FILE,
      CONSOLE_FILES,
    );
  const isIgnored = (...names: string[]): boolean =>
    ignored.some((pattern) => names.some((name) => matchesGlob(name, pattern)));
  const walk = (folder: string): [string, string][] =>
    readdirSync(join(directory, folder), { withFileTypes: true }).flatMap((entry) => {
      const path = posix.join(folder, entry.name);
      if (!ALWAYS_COPIED.includes(path) && isIgnored(entry.name, path)) return [];
      if (!entry.isFile()) return entry.isDirectory() ? walk(path) : [];
      const bytes = readFileSync(join(directory, path));
      return [[path, (path === STATE_FILE ? withoutKeys(bytes) : bytes).toString("latin1")]];
    });
  return gzipSync(JSON.stringify(Object.fromEntries(walk("")))).toString("base64");
}

export const DAMAGED_COPY = "the control plane's copy of the project is damaged";

/** Null if the copy is damaged. */
export function filesIn(content: string): Record<string, string> | null {
  try {
    const json = gunzipSync(Buffer.from(content, "base64"), { maxOutputLength: BYTES_MAX });
    return Files.parse(JSON.parse(json.toString()));
  } catch {
    return null;
  }
}

export function unpackProject(content: string, directory: string): void {
  const files = filesIn(content);
  if (files === null)
    throw new CliError(
      EXIT.failed,
      DAMAGED_COPY,
      "take the project from version control or a backup, and store it again with mirrorfarm cluster update",
    );
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    const mode = ALWAYS_COPIED.includes(path) ? 0o600 : 0o644;
    writeFileSync(join(directory, path), text, { encoding: "latin1", flag: "wx", mode });
  }
}

/** A failure is only a warning, because the cluster does not depend on the copy. */
export async function saveProjectCopy(
  session: Session,
  c: string,
  directory: string,
): Promise<void> {
  try {
    const content = packProject(directory);
    if (content.length > PROJECT_COPY_CHARACTERS_MAX)
      throw new Error("it is too large: list large files in its .gitignore");
    await session.api(c).call(cloudApi.saveProject, { body: { content } });
  } catch (error) {
    session.terminal.err(
      `warning: the control plane has no current copy of ${directory}: ${describeError(error)}`,
    );
  }
}

function authorText(name: string, changedBy: StoredProject["changedBy"]): string {
  if (changedBy === undefined)
    return "The project's author is unknown, because release 0.4.0 did not record it.";
  const scope = changedBy.isGlobalAdmin ? "all clusters" : `${name} but not of all clusters`;
  return `The project was last changed at ${utcText(changedBy.atMs)} by ${plain(changedBy.actor)}, an admin of ${scope}.`;
}

const REVIEW_WARNING = [
  "Cluster commands run the project's code on this machine, with your cloud credentials.",
  "Review all restored files, including hidden ones, before you run any command in the directory.",
];

export async function restoreProject(
  session: Session,
  name: string,
  options: ProjectOptions & { readonly yes?: boolean; readonly confirm?: string },
): Promise<void> {
  const directory = directoryOf(name, options);
  if (existsSync(directory) && readdirSync(directory).length > 0)
    throw new CliError(EXIT.conflict, `${directory} is not empty`, "choose another --directory");
  const { content, changedBy } = await session.api(name).call(cloudApi.getProject);
  session.terminal.err(authorText(name, changedBy));
  if (!changedBy?.isGlobalAdmin && !changedBy?.isCaller) {
    const { yes = false, confirm = null } = options;
    await confirmDanger(session.terminal, name, REVIEW_WARNING, { yes, confirm });
  }
  try {
    unpackProject(content, directory);
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw new CliError(EXIT.failed, `cannot restore ${directory}: ${describeError(error)}`);
  }
  session.terminal.out(
    session.json ? JSON.stringify({ directory, changedBy }) : `restored ${directory}`,
  );
  const choices = existsSync(join(directory, CHOICES_FILE)) ? readChoices(directory) : null;
  const logins = choices === null ? [] : loginsOf(choices);
  if (logins.length === 0) return;
  const files = [
    PASSWORD_FILE,
    ...(logins.some(({ admin }) => admin) ? [ADMIN_PASSWORD_FILE] : []),
  ];
  session.terminal.err(
    `The copy lacks ${files.join(" and ")}. The database still accepts its passwords, and no cluster command needs them.\nIf they are lost, set new ones on the primary: see "Restore a lost project" in the manual.`,
  );
}
