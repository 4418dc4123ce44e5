import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod/mini";
import { moduleSecrets } from "#model/diagnostics/module-secrets.ts";
import { type Redact, redactor } from "#model/diagnostics/redact.ts";
import { replaceFileAsync } from "../../platform/atomic-file.ts";
import { addSecrets, SECRETS_PER_MODULE_MAX } from "../../platform/redaction.ts";
import { moduleFolder, moduleIds } from "./log-files.ts";
import { installedFiles, readInstalled } from "./module-files.ts";

/** Logs outlive the version that wrote them, so its secrets must too. Only root can read the file. */
const FILE = "redactions.json";

type Known = { readonly sha256: string; readonly secrets: readonly string[] };

/** The secrets of every module version that ran on this node. Unpacks each version only once. */
export class NodeSecrets {
  readonly #stateDirectory: string;
  readonly #known = new Map<string, Known>();

  constructor(stateDirectory: string) {
    this.#stateDirectory = stateDirectory;
  }

  async redactor(): Promise<Redact> {
    const secrets: string[] = [];
    for (const moduleId of await moduleIds(this.#stateDirectory)) {
      secrets.push(...(await this.#secretsOf(moduleId)));
    }
    return redactor(secrets);
  }

  /** Call when a version is installed, or with the secrets of one that may never be. */
  async remember(moduleId: string, staged: readonly string[] = []): Promise<void> {
    const secrets = await this.#secretsOf(moduleId, staged);
    if (secrets.length === 0) return;
    addSecrets(moduleId, secrets);
    await mkdir(moduleFolder(this.#stateDirectory, moduleId), { recursive: true, mode: 0o755 });
    const path = join(moduleFolder(this.#stateDirectory, moduleId), FILE);
    await replaceFileAsync(path, JSON.stringify(secrets));
  }

  /** Newest first. */
  async #secretsOf(moduleId: string, staged: readonly string[] = []): Promise<readonly string[]> {
    const folder = moduleFolder(this.#stateDirectory, moduleId);
    const sha256 = (await readInstalled(folder))?.sha256 ?? "";
    const known = this.#known.get(moduleId);
    const current = known?.sha256 === sha256 ? [] : moduleSecrets(await installedFiles(folder));
    const all = [
      ...current,
      ...(known?.secrets ?? []),
      ...staged,
      ...(await readRemembered(folder)),
    ];
    const secrets = [...new Set(all)].slice(0, SECRETS_PER_MODULE_MAX);
    this.#known.set(moduleId, { sha256, secrets });
    return secrets;
  }
}

async function readRemembered(folder: string): Promise<string[]> {
  try {
    return z.array(z.string()).parse(JSON.parse(await readFile(join(folder, FILE), "utf8")));
  } catch {
    return [];
  }
}
