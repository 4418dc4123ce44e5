/** The directory of a cluster's cloud addresses. Its code is written once, and then belongs to the user. */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import * as z from "zod/mini";
import type { Provisioning } from "#model/contract/cluster/provisioning.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { jobsOfKind } from "../../job/job-list.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Session } from "../../shared/session.ts";
import { directoryOf, type ProjectOptions } from "../operate/project.ts";
import { filesIn, STATE_FILE, saveProjectCopy } from "../operate/project-copy.ts";
import { ProjectDirectory } from "../project-directory.ts";
import {
  CHOICES_FILE,
  cdkFiles,
  IGNORED,
  readProjectFile,
  toJson,
  updateControlPlane,
} from "../project-files.ts";
import { nullIfMissing } from "../register-cluster.ts";
import { Addresses, publicAddressOf } from "./addresses.ts";

const ADDRESSES_FILE = "addresses.json";
const RECORD_FILE = "applied.json";

const AddressRecord = z.object({
  version: z.literal(1),
  /** Rises with each write, so that an outdated copy of the directory is noticed. */
  revision: z.int(),
  /** The result of the last change that has finished. Null: no resources. */
  applied: z.nullable(Addresses),
  /** The changes since then, which may have left resources. */
  attempts: z.array(Addresses),
});
type AddressRecord = z.infer<typeof AddressRecord>;
const EMPTY: AddressRecord = { version: 1, revision: 0, applied: null, attempts: [] };

const StateVersion = z.object({ lineage: z.string(), serial: z.int() });
type Copy = { readonly record: AddressRecord; readonly state: string };

/** Version control keeps the record current, but ignores Terraform's state. */
function isOlderState(own: string, other: string): boolean {
  const [a, b] = [own, other].map((text) => StateVersion.safeParse(parseJson(text)).data);
  return a !== undefined && a.lineage === b?.lineage && a.serial < b.serial;
}

const statesOf = ({ applied, attempts }: AddressRecord): Addresses[] =>
  [applied ?? [], attempts].flat();

const source = (path: string): string => readFileSync(join(import.meta.dirname, path), "utf8");

function codeOf(addresses: Addresses): Readonly<Record<string, string | Uint8Array>> {
  const { cloud } = addresses;
  if (cloud === "aws") return cdkFiles(source("projects/aws.txt"));
  const shared = (name: string): string => source(`../../../infra/terraform/${cloud}/${name}`);
  return {
    // One file, because a second one would also be added to the projects of earlier releases.
    "main.tf": `${source(`projects/${cloud}.tf`)}\n${shared("balancer.tf")}`,
    "modules/identity/main.tf": source(`projects/${cloud}-identity.tf`),
    "modules/identity/federation.tf": shared("federation.tf"),
    // These extend the main.tf of any release.
    ...(publicAddressOf(addresses) && {
      "public.tf": `${source("projects/public.tf")}\n${source(`projects/${cloud}-public.tf`)}`,
      "public_override.tf": source(`projects/${cloud}-override.tf`),
    }),
  };
}

function readRecord(directory: string): AddressRecord {
  const text = readProjectFile(directory, RECORD_FILE);
  if (text === null) {
    if (!existsSync(directory) || readdirSync(directory).length === 0) return EMPTY;
    const problem = `${directory} is not empty and has no ${RECORD_FILE}`;
    throw new CliError(EXIT.conflict, problem, "choose another --directory");
  }
  const record = AddressRecord.safeParse(parseJson(text));
  if (record.success) return record.data;
  const problem = `${join(directory, RECORD_FILE)} is invalid`;
  throw new CliError(EXIT.conflict, problem, "restore it from version control");
}

/** The record and Terraform's state in the control plane's copy of the project. */
async function readCopy(session: Session, cluster: string): Promise<Copy> {
  const copy = await nullIfMissing(session.api().call(cloudApi.getProject));
  const files = (copy && filesIn(copy.content)) ?? {};
  const record = AddressRecord.safeParse(parseJson(files[RECORD_FILE] ?? "")).data ?? EMPTY;
  if (!(CHOICES_FILE in files)) return { record, state: files[STATE_FILE] ?? "" };
  throw new CliError(
    EXIT.conflict,
    `the VMs of ${cluster} belong to a project of mirrorfarm cluster create --cloud`,
    "add the module's ports to that project, run mirrorfarm cluster update, and omit --cloud-address",
  );
}

export class AddressProject extends ProjectDirectory {
  /** Selects the project's cluster, and prints to standard error. */
  readonly session: Session;
  readonly cluster: string;
  readonly controlPlane: Provisioning;
  #record: AddressRecord;
  #copy: Copy = { record: EMPTY, state: "" };

  private constructor(session: Session, directory: string, cluster: string, known: Provisioning) {
    super(directory, cluster);
    this.session = session;
    this.cluster = cluster;
    this.controlPlane = known;
    this.#record = readRecord(directory);
  }

  /** Writes nothing. Refuses the project of another cluster or control plane, and an outdated one. */
  static async open(parent: Session, options: ProjectOptions): Promise<AddressProject> {
    const cluster = await parent.api().cluster();
    const session = parent.stepIn(cluster);
    const controlPlane = await session.api().call(cloudApi.provisioning);
    const copy = await readCopy(session, cluster);
    const directory = directoryOf(cluster, options);
    const project = new AddressProject(session, directory, cluster, controlPlane);
    project.#requireOwner();
    await project.#requireCurrent(copy);
    return project;
  }

  get applied(): Addresses | null {
    return this.#record.applied;
  }

  get revision(): number {
    return this.#record.revision;
  }

  /** The states that may have left resources, oldest first. */
  get earlier(): readonly Addresses[] {
    return statesOf(this.#record);
  }

  /** Whether Terraform's state must list resources. An attempt may have failed before its first one. */
  get needsState(): boolean {
    return this.applied !== null || /"mode": *"managed"/.test(this.#copy.state);
  }

  /** The code file, if an earlier release has written it, so that it reads only `clients`. */
  get outdatedCode(): string | null {
    const isOutdated = (name: string): boolean =>
      /addresses\.clients|clients: clients\./.test(readProjectFile(this.directory, name) ?? "");
    return ["main.tf", "app.cjs"].find(isOutdated) ?? null;
  }

  hasModule(module: string): boolean {
    return this.earlier.some(({ modules }) => modules.some(({ name }) => name === module));
  }

  /** Whether the module is installed, or a running job will install it. */
  async isInUse(module: string): Promise<boolean> {
    const api = this.session.api();
    // The job comes first, because it can end between the two requests.
    const jobs = await nullIfMissing(jobsOfKind(api, "protect", module));
    if (jobs?.some(({ state }) => state === "running")) return true;
    return (await nullIfMissing(api.module(module))) !== null;
  }

  #requireOwner(): void {
    const other = this.earlier.find(({ cluster }) => cluster !== this.cluster);
    if (other !== undefined) {
      const problem = `${this.directory} belongs to cluster ${other.cluster}`;
      throw new CliError(EXIT.conflict, problem, "choose another --directory");
    }
    if (this.earlier.length === 0 || this.caFingerprint === this.controlPlane.caFingerprint) return;
    throw new CliError(
      EXIT.conflict,
      `${this.directory} belongs to another control plane`,
      `log in there; if you have recovered ${this.cluster} on this control plane, save the output of mirrorfarm api GET /v1/provisioning as the project's control-plane.json`,
    );
  }

  /** An outdated project would delete the addresses that it does not know. */
  async #requireCurrent(copy: Copy): Promise<void> {
    this.#copy = copy;
    const snapshot = await nullIfMissing(this.session.api().snapshot());
    const lacksModule = snapshot?.cluster.settings.endpoints?.some(
      ({ module, isRemovable }) => isRemovable && !this.hasModule(module),
    );
    const hasResources = this.earlier.length + statesOf(copy.record).length > 0;
    const isOlder =
      copy.record.revision > this.#record.revision ||
      isOlderState(readProjectFile(this.directory, STATE_FILE) ?? "", copy.state);
    if (!lacksModule && !(hasResources && isOlder)) return;
    throw new CliError(
      EXIT.conflict,
      `${this.directory} is not the current project of the cloud addresses of ${this.cluster}`,
      `name that project with --directory, or restore it into an empty directory with mirrorfarm cluster restore-project ${this.cluster}`,
    );
  }

  /** Throws if a command in another directory has changed the addresses since `open`. */
  async requireStillCurrent(): Promise<void> {
    await this.#requireCurrent(await readCopy(this.session, this.cluster));
  }

  /** Throws if another command has changed the project since `open`. */
  requireUnchanged(): void {
    if (readRecord(this.directory).revision === this.#record.revision) return;
    const problem = `another command has changed ${this.directory}`;
    throw new CliError(EXIT.conflict, problem, "repeat this command");
  }

  /** Adds the files that are missing. */
  writeCode(addresses: Addresses): void {
    const { cloud } = addresses;
    const previous = parseJson(readProjectFile(this.directory, ADDRESSES_FILE) ?? "{}");
    if ((Object(previous).cloud ?? cloud) !== cloud) {
      const problem = `${this.directory} is a project for another cloud`;
      throw new CliError(EXIT.conflict, problem, "choose another --directory");
    }
    const files = {
      // First, because it marks the directory as a project.
      [RECORD_FILE]: toJson(this.#record),
      ".gitignore": `${IGNORED.join("\n")}\n`,
      ...codeOf(addresses),
    };
    for (const [path, content] of Object.entries(files)) {
      const file = join(this.directory, path);
      mkdirSync(dirname(file), { recursive: true });
      if (!existsSync(file)) writeFileSync(file, content);
    }
    updateControlPlane(this.directory, this.controlPlane);
  }

  /** Must precede any change in the cloud. */
  async recordAttempt(addresses: Addresses): Promise<void> {
    const text = toJson(addresses);
    const others = this.#record.attempts.filter((attempt) => toJson(attempt) !== text);
    this.write(ADDRESSES_FILE, text);
    await this.save({ attempts: [...others, addresses] });
  }

  /** Also stores a copy, with Terraform's state, in the control plane. */
  async save(change: Partial<Pick<AddressRecord, "applied" | "attempts">>): Promise<void> {
    const revision = Math.max(this.#record.revision, this.#copy.record.revision) + 1;
    this.#record = { ...this.#record, ...change, revision };
    this.write(RECORD_FILE, toJson(this.#record));
    await saveProjectCopy(this.session, this.cluster, this.directory);
  }
}
