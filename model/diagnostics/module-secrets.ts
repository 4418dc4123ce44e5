/** Which of a module's files may leave a node, and which values in them are secret. */
import type { ModuleFile, ModuleFiles } from "../module-file/module-files.ts";
import { parametersOf, sourceOf, textOf, valuesOf } from "../module-file/module-parameters.ts";
import { SECRETS_PATH, secretsOf, withoutSecrets } from "../module-file/secrets-file.ts";
import { isSecretName, secretsIn } from "./redact.ts";

const TEXT_BYTES_MAX = 128 * 1024;
const SECRET_FILE =
  /\.(?:key|pem|p12|pfx|jks|keytab)$|(?:^|\/)(?:\.?pgpass|\.?netrc|\.?htpasswd|id_[a-z0-9]+)$/i;
/** These are withheld too, but stay readable for the application. */
const LIKELY_SECRET_FILE =
  /(?:^|\/)\.?(?:secrets?|private|keys|credentials)\/|(?:^|[/._-])(?:key|keyfile|keyring|psk|ppk|p8|cookie|shadow|pgpass|userlist)(?:\.(?:txt|conf|json|bak|old|orig))?$/i;
const KEY_CONTENT =
  /^(?:-----BEGIN (?:OpenVPN|PGP PRIVATE)|---- BEGIN SSH2 ENCRYPTED|PuTTY-User-Key|AGE-SECRET-KEY-)/m;
const SECRET_DESCRIPTION = /\b(?:password|passphrase|secret|token|credential)/i;

/** A script such as `bin/rotate_password` is not a secret. */
const isSecretFile = ({ path, mode }: ModuleFile): boolean =>
  SECRET_FILE.test(path) || ((mode & 0o111) === 0 && isSecretName(path.replace(/\.\w+$/, "")));

/** A folder from Windows may have every file executable, so only `bin/` and `#!` mark a script. */
function isLikelySecretFile(file: ModuleFile): boolean {
  const { path, mode, bytes } = file;
  const isScript =
    (mode === 0o755 && path.startsWith("bin/")) || (bytes[0] === 0x23 && bytes[1] === 0x21);
  if (isScript) return isSecretFile(file);
  return (
    isSecretFile({ ...file, mode: 0o644 }) || LIKELY_SECRET_FILE.test(path) || isSecretName(path)
  );
}

/** Text in an unknown 8-bit encoding is read as Latin-1, so that its secrets are found too. */
export const plainText = (file: ModuleFile): string =>
  textOf([file], file.path) || Array.from(file.bytes, (byte) => String.fromCharCode(byte)).join("");

const isText = ({ bytes }: ModuleFile): boolean =>
  bytes.length <= TEXT_BYTES_MAX && !bytes.includes(0);

/** Why a support archive or a viewer's export leaves the content out; null if it is included. */
export function whyWithheld(file: ModuleFile): string | null {
  if (isLikelySecretFile(file)) return "named like a key or password file";
  if (!isText(file)) return "binary, or larger than 128 KiB";
  return KEY_CONTENT.test(plainText(file)) ? "contains a key" : null;
}

export function moduleSecrets(files: ModuleFiles): string[] {
  const inFiles = withoutSecrets(files)
    .filter(isText)
    .flatMap((file) => {
      const text = plainText(file);
      return [...secretsIn(text), ...(isSecretFile(file) ? secretLines(text) : [])];
    });
  return [...secretsOf(files).values(), ...secretParameters(sourceOf(files)), ...inFiles];
}

/** The files that only root may read on a node. The others are open to the application's users. */
export function privatePaths(files: ModuleFiles): readonly string[] {
  const hasSecretValues = secretParameters(sourceOf(files)).some((value) => value !== "");
  const isPrivate = (file: ModuleFile): boolean =>
    file.path === SECRETS_PATH ||
    isSecretFile(file) ||
    (hasSecretValues && /^conf\/(userconfig|parameters)\b/.test(file.path)) ||
    (isText(file) && secretsIn(textOf(files, file.path)).length > 0) ||
    (isText(file) && textOf(files, file.path).includes("PRIVATE KEY-----"));
  return files.filter(isPrivate).map(({ path }) => path);
}

/** Each line, and the password field of a `.pgpass` line. */
const secretLines = (text: string): string[] =>
  (text.match(/\S.*\S/g) ?? [])
    .filter((line) => !/^(?:#|-----)/.test(line))
    .flatMap((line) => [line, line.slice(line.lastIndexOf(":") + 1)]);

function secretParameters(source: ModuleFiles): string[] {
  const values = valuesOf(source);
  return parametersOf(source)
    .filter(
      ({ name, type, description }) =>
        isSecretName(name) || (type === "text" && SECRET_DESCRIPTION.test(description)),
    )
    .flatMap(({ name, default: fallback }) => [
      (values.ok ? values.value.get(name) : undefined) ?? "",
      fallback ?? "",
    ]);
}
