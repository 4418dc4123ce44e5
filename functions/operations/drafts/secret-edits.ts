/** Finds the edits of a draft that a client must not store. Pure. */
import type { ModuleDraft, SecretEdits } from "#model/contract/cluster/drafts.ts";
import { moduleSecrets, whyWithheld } from "#model/diagnostics/module-secrets.ts";
import { redactor } from "#model/diagnostics/redact.ts";
import { holdsSecret, isStandIn, redactedFileText } from "#model/diagnostics/redact-file.ts";
import { formatValues } from "#model/module/parameters/values.ts";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import { parametersOf, VALUES_PATH, withText } from "#model/module-file/module-parameters.ts";
import { textsOf } from "./draft-files.ts";

/** Also decides for a draft whose files or values are invalid. */
export function secretEdits(base: ModuleFiles, draft: ModuleDraft): SecretEdits {
  const edits = textsOf(draft.files);
  const values = [...textsOf(draft.values)];
  const edited = [...edits].reduce((files, [path, text]) => withText(files, path, text), base);
  // Malformed XML declares no parameters, so the base's count too.
  const parameters = [...parametersOf(base), ...parametersOf(edited)];
  const isPublic = (name: string): boolean => {
    const declared = parameters.filter((parameter) => parameter.name === name);
    return declared.length > 0 && declared.every(({ type }) => type !== "secret");
  };
  const publicValues = formatValues(new Map(values.filter(([name]) => isPublic(name))));
  const redact = redactor([
    ...values.filter(([name]) => !isPublic(name)).map(([, value]) => value),
    ...moduleSecrets(withText(edited, VALUES_PATH, publicValues)).filter((one) => !isStandIn(one)),
  ]);
  return {
    values: values
      .filter(([name, value]) => !isPublic(name) || holdsSecret(name, value, redact))
      .map(([name]) => name),
    files: edited
      .filter(({ path }) => edits.has(path))
      .filter(
        (file) =>
          whyWithheld(file) !== null || redactedFileText(file, redact) !== edits.get(file.path),
      )
      .map(({ path }) => path),
  };
}
