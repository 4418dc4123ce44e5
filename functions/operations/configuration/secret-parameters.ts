/** Secret parameters enter the store with an upload, and leave it only for the module's nodes. */

import { createHmac } from "node:crypto";
import * as z from "zod/mini";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { secretMask, secretNames } from "#model/module/parameters/secrets.ts";
import { formatValues, type Values } from "#model/module/parameters/values.ts";
import { CONFIGURATION_PATH, type ModuleFiles } from "#model/module-file/module-files.ts";
import {
  replaceValues,
  textOf,
  VALUES_PATH,
  valuesOf,
  withoutClash,
  withText,
} from "#model/module-file/module-parameters.ts";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { secretsOf, withSecrets } from "#model/module-file/secrets-file.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { Collection } from "../../state/collection.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { type ClusterRecord, EVERYWHERE } from "../../state/records.ts";
import { newestOf } from "../../state/versions/version-history.ts";

const hmac = (key: string, ...parts: string[]): string =>
  createHmac("sha256", key).update(JSON.stringify(parts)).digest("hex");

const invalid = (text: string): Result<never, ApiFailure> => err(failure("badModule", text));

/**
 * Returns the archive to store. Missing secrets are copied from the newest version, and each masked
 * value gets a fingerprint, so that a diff shows when it changes. The same files and values give
 * the same bytes.
 */
export async function completeSecrets(
  cp: ControlPlane,
  cluster: ClusterRecord,
  moduleId: string,
  archive: Uint8Array,
  dryRun: boolean,
): Promise<Result<Uint8Array, ApiFailure>> {
  const read = await readModuleArchive(archive);
  const names = read.ok ? secretNames(textOf(read.value, CONFIGURATION_PATH)) : [];
  if (!read.ok || names.length === 0) return ok(archive);
  const values = valuesOf(read.value);
  if (!values.ok) return invalid(values.error);
  const files = replaceValues(read.value, values.value);
  if (!files.ok) return invalid(files.error);
  const known = new Map([
    ...(await installedSecrets(cp, cluster, moduleId)),
    ...secretsOf(files.value),
  ]);
  const missing = names.find((name) => !known.has(name));
  if (missing !== undefined) {
    return invalid(
      `parameter ${missing}: a value is required: add --set ${missing}=SECRET (an export has no secrets)`,
    );
  }
  const salts = new Collection(cp.records, "secret-salt", z.string());
  const key = dryRun
    ? ok((await salts.read(EVERYWHERE, "key"))?.value ?? "")
    : await salts.change(EVERYWHERE, "key", (existing) =>
        ok(existing ?? Buffer.from(cp.random.bytes(32)).toString("hex")),
      );
  if (!key.ok) return key;
  const secrets = new Map([...known].filter(([name]) => names.includes(name)));
  const salt = hmac(key.value, cluster.settings.id, moduleId);
  const stored = withoutClash(fingerprinted(files.value, values.value, secrets, salt));
  return stored.ok ? ok(await writeModuleArchive(stored.value)) : invalid(stored.error);
}

function fingerprinted(
  files: ModuleFiles,
  values: Values,
  secrets: Values,
  salt: string,
): ModuleFiles {
  const visible = new Map(values);
  for (const [name, secret] of new Map([...secretsOf(files), ...secrets])) {
    visible.set(name, secretMask(hmac(salt, name, secret).slice(0, 8)));
  }
  return withSecrets(withText(files, VALUES_PATH, formatValues(visible)), secrets, salt);
}

async function installedSecrets(
  cp: ControlPlane,
  cluster: ClusterRecord,
  moduleId: string,
): Promise<Values> {
  const active = cluster.modules.find(({ id }) => id === moduleId);
  const archive = active && (await cp.blobs.get(newestOf(cluster, active).sha256));
  const files = archive && (await readModuleArchive(archive));
  return secretsOf(files?.ok ? files.value : []);
}
