/** A module as viewers and operators get it, by the rules of the support archive. */
import { setImmediate } from "node:timers/promises";
import { moduleSecrets, plainText, whyWithheld } from "#model/diagnostics/module-secrets.ts";
import { PLACEHOLDER, REDACTED, redactor } from "#model/diagnostics/redact.ts";
import { isConfiguration, isStandIn, redactedFileText } from "#model/diagnostics/redact-file.ts";
import type { ModuleFile, ModuleFiles } from "#model/module-file/module-files.ts";
import { VALUES_PATH } from "#model/module-file/module-parameters.ts";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { SECRETS_PATH, secretsOf, withoutSecrets } from "#model/module-file/secrets-file.ts";
import { TEMPLATE_PATH } from "#model/module-file/templates.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import type { ControlPlane } from "../../state/control-plane.ts";

/** The search shares its thread with votes. Beyond this total, the largest files are withheld. */
const SEARCHED_BYTES_MAX = 1024 * 1024;
/** Earlier releases do not know the placeholder, but reject this element. */
const MARK = `<redacted secrets="${PLACEHOLDER}"/>`;

const isDefinition = ({ path }: ModuleFile): boolean =>
  isConfiguration(path) || path === VALUES_PATH || path === SECRETS_PATH;

function searchable(files: ModuleFiles): ModuleFiles {
  let remaining = SEARCHED_BYTES_MAX;
  return files
    .toSorted((a, b) => a.bytes.length - b.bytes.length)
    .filter((file) => {
      remaining -= file.bytes.length;
      return remaining >= 0 || isDefinition(file);
    });
}

async function literalsOf(files: ModuleFiles): Promise<string[]> {
  // Removing the secret `postgres` from a template's well-known scripts would reveal it.
  const words = [...secretsOf(files).values()].filter((secret) => /^[a-z]{1,10}$/.test(secret));
  const found = [moduleSecrets(files.filter(isDefinition))];
  for (const file of files.filter((other) => !isDefinition(other))) {
    await setImmediate();
    found.push(moduleSecrets([file]));
  }
  return found
    .flat()
    .filter((secret) => !isStandIn(secret) && !isStandIn(`${secret}}`) && !words.includes(secret));
}

/** Files without a secret are returned as the same objects. */
export async function redactedModule(stored: ModuleFiles): Promise<ModuleFiles> {
  const searched = searchable(stored);
  const redact = redactor(await literalsOf(searched));
  const files = withoutSecrets(stored);
  const texts = new Map<ModuleFile, string>();
  for (const file of files.filter(({ path }) => path !== TEMPLATE_PATH)) {
    await setImmediate();
    const reason = searched.includes(file) ? whyWithheld(file) : "the module is larger than 1 MiB";
    const text = reason === null ? redactedFileText(file, redact) : `${REDACTED} ${reason}\n`;
    if (reason !== null || text !== plainText(file))
      texts.set(file, text.replaceAll(REDACTED, PLACEHOLDER));
  }
  if (texts.size === 0) return files;
  return files.map((file) => {
    const text = isConfiguration(file.path)
      ? (texts.get(file) ?? plainText(file)).replace(/<\/safe\s*>/g, `  ${MARK}\n$&`)
      : texts.get(file);
    return text === undefined ? file : { ...file, bytes: Buffer.from(text) };
  });
}

/** Returns a stored archive without its secret parameters. Only an admin gets its other secrets. */
export async function publicArchive(
  cp: ControlPlane,
  sha256: string,
  isAdmin: boolean,
): Promise<Uint8Array | null> {
  const archive = await cp.blobs.get(sha256);
  // A zip archive has its file names in plain text.
  if (archive === null || (isAdmin && !Buffer.from(archive).includes(SECRETS_PATH))) return archive;
  const files = await readModuleArchive(archive);
  if (!files.ok) return null;
  // Always repacked, because the reader skips entries such as `.git/config` and `tls.key~`.
  return writeModuleArchive(
    isAdmin ? withoutSecrets(files.value) : await redactedModule(files.value),
  );
}
