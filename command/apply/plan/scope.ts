/** What the planners of one cluster, or of the file's top level, share. */
import { resolve } from "node:path";
import type { BaseVersion } from "#model/contract/cluster/versions.ts";
import { decodeText } from "#model/module-file/decode-text.ts";
import type { Api } from "../../shared/api.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import { readInputFile } from "../../shared/read-input-file.ts";
import type { Session } from "../../shared/session.ts";
import { moduleBase, type ScopeBase, staleKeys } from "../file/base.ts";
import type { SecretSource } from "../file/field-types.ts";
import type { Located } from "../file/parse-fleet.ts";
import type { Mistake, Path } from "../file/yaml-tree.ts";
import { type Change, FileMistake } from "./change.ts";

/** The control plane's refusals of what the file says, as opposed to its own failures. */
const REFUSALS: readonly number[] = [
  EXIT.usage,
  EXIT.notFound,
  EXIT.refused,
  EXIT.notAllowed,
  EXIT.conflict,
];

export interface Findings {
  readonly changes: Change[];
  readonly mistakes: (Mistake & { readonly cluster: string | null; readonly isDenied?: true })[];
  readonly notes: string[];
}

export class Scope<T> {
  readonly findings: Findings = { changes: [], mistakes: [], notes: [] };
  readonly session: Session;
  readonly api: Api;
  readonly cluster: string | null;
  readonly declared: T;
  /** Set if the file is an export of this control plane. `live` is in the file's terms. */
  exported: { readonly base: ScopeBase; readonly live: unknown } | undefined;
  readonly #source: Located<T>;
  readonly #folder: string;

  constructor(parent: Session, folder: string, cluster: string | null, source: Located<T>) {
    this.session = cluster === null ? parent : parent.stepIn(cluster);
    this.api = this.session.api();
    this.cluster = cluster;
    this.declared = source.declared;
    this.#source = source;
    this.#folder = folder;
  }

  add(change: Omit<Change, "cluster">): void {
    if (change.isNew || change.differences.length > 0)
      this.findings.changes.push({ ...change, cluster: this.cluster });
  }

  /** Reports as drift what the file takes away, but only `command` may delete. */
  addRemoval(subject: string, command: string): void {
    const { cluster } = this;
    const waitsFor = `mirrorfarm ${cluster === null ? "" : `--cluster ${cluster} `}${command}`;
    const removal = { cluster, subject, isNew: false, isRemoval: true, differences: [], waitsFor };
    this.findings.changes.push({ ...removal, run: async () => undefined });
  }

  /** The settings below `path` that have changed since the export, and that the file would undo. */
  staleKeys(path: Path, live = this.exported?.live): string[] {
    return this.exported ? staleKeys(this.exported.base, this.#source.written, live, path) : [];
  }

  moduleBase(moduleId: string): BaseVersion | undefined {
    return this.exported && moduleBase(this.exported.base, moduleId);
  }

  note(text: string): void {
    this.findings.notes.push(this.cluster === null ? text : `${this.cluster}: ${text}`);
  }

  /** Notes the entries that exist although a section of the file omits them. */
  noteKept(kind: string, existing: readonly string[], section: object | undefined): void {
    if (section === undefined) return;
    const kept = existing.filter((id) => !Object.hasOwn(section, id));
    for (const id of kept) this.note(`${kind} ${id} is not in the file, and is kept`);
  }

  mistake(path: Path, reason: string, isDenied = false): void {
    const text = [path.join("."), reason].filter(Boolean).join(": ");
    const mistake = { line: this.#source.lineOf(path), text, cluster: this.cluster };
    this.findings.mistakes.push(isDenied ? { ...mistake, isDenied } : mistake);
  }

  /** Records a mistake or refusal and returns null, so that one run reports all of them. */
  async check<R>(path: Path, plan: () => Promise<R>): Promise<R | null> {
    try {
      return await plan();
    } catch (error) {
      if (error instanceof FileMistake) this.mistake(error.path, error.message);
      else if (error instanceof CliError && REFUSALS.includes(error.status))
        this.mistake(path, error.textWithRemedy, error.status === EXIT.notAllowed);
      else throw error;
      return null;
    }
  }

  /** Replaces `%cluster%`, and `%module%` below a module. */
  expand(path: Path, text: string, spell = (name: string): string => name): string {
    const moduleId = path[0] === "modules" ? String(path[1]) : null;
    return text.replace(/%([a-z]{3,})%|\$?\{+\s*(cluster|module)\s*\}+/gi, (found, macro) => {
      const value = macro === "cluster" ? this.cluster : macro === "module" ? moduleId : null;
      if (value !== null) return spell(value);
      const known = moduleId === null ? "%cluster%" : "%cluster% or %module%";
      throw new FileMistake(path, `${found} is not replaced here: use ${known}`);
    });
  }

  localPath(path: Path, text: string): string {
    return resolve(this.#folder, this.expand(path, text));
  }

  /** Null stands for the secret that the control plane has. */
  async secret(path: Path, { env, file }: SecretSource): Promise<string | null> {
    if (env !== undefined) {
      const name = this.expand(path, env, (id) => id.toUpperCase().replace(/\W/g, "_"));
      const value = this.session.environment[name];
      if (typeof value === "string" && value !== "") return value;
      // What is not a variable's name may be the secret itself.
      const problem = /^[A-Z_][A-Z\d_]*$/.test(name)
        ? `the environment variable ${name} is empty or not set`
        : "no environment variable has this name: write the name alone, without $";
      throw new FileMistake(path, problem);
    }
    if (file === undefined) return null;
    const location = this.localPath(path, file);
    const bytes = await readInputFile(location).catch((error: Error) => {
      throw new FileMistake(path, error.message);
    });
    const text = decodeText(bytes)?.replaceAll("\r\n", "\n") ?? "";
    if (text.trim() === "") throw new FileMistake(path, `${location} is empty, or is not text`);
    // An editor ends a password with a line break. A key in PEM needs its last one.
    const line = text.replace(/\n+$/, "");
    return line.includes("\n") ? text : line;
  }
}
