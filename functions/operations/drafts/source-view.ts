/** A module's files as an editor shows them. Pure. */
import { isUtf8 } from "node:buffer";
import { createHash } from "node:crypto";
import {
  EDITABLE_BYTES_MAX,
  type ModuleSource,
  SOURCE_BYTES_MAX,
  type SourceFile,
} from "#model/contract/cluster/drafts.ts";
import { CONFIGURATION_PATH, type ModuleFiles } from "#model/module-file/module-files.ts";
import { parametersOf, VALUES_PATH, valuesOf } from "#model/module-file/module-parameters.ts";
import { withoutSecrets } from "#model/module-file/secrets-file.ts";
import { TEMPLATE_PATH } from "#model/module-file/templates.ts";

const rankOf = (path: string): number =>
  path === CONFIGURATION_PATH ? 0 : path.startsWith("bin/") ? 1 : 2;

/** The configuration and scripts come first, so that other files cannot use up the size limit. */
export function sourceView(files: ModuleFiles): ModuleSource {
  let remaining = SOURCE_BYTES_MAX;
  const listed = withoutSecrets(files)
    .filter(({ path }) => path !== VALUES_PATH && path !== TEMPLATE_PATH)
    .sort((a, b) => rankOf(a.path) - rankOf(b.path) || (a.path < b.path ? -1 : 1))
    .map(({ path, bytes }): SourceFile => {
      const isEditable =
        bytes.length <= Math.min(EDITABLE_BYTES_MAX, remaining) &&
        isUtf8(bytes) &&
        !bytes.includes(0);
      if (isEditable) remaining -= bytes.length;
      return {
        path,
        bytes: bytes.length,
        sha256: createHash("sha256").update(bytes).digest("hex"),
        text: isEditable ? Buffer.from(bytes).toString() : null,
      };
    });
  const values = valuesOf(files);
  return {
    files: listed,
    parameters: [...parametersOf(files)],
    values: Object.fromEntries(values.ok ? values.value : []),
  };
}
