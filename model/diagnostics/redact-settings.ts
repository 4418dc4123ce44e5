/** Finds secrets in free-form JSON, such as the settings of an address script. */
import { isLikelySecretName, PLACEHOLDER, redactor, secretsIn } from "./redact.ts";

const redact = redactor();

/** Everything below a secret's name is secret. */
function replaceSecrets(
  value: unknown,
  replace: (secret: string) => string,
  isSecret: boolean,
  field = "",
): unknown {
  if (Array.isArray(value)) return value.map((item) => replaceSecrets(item, replace, isSecret));
  if (typeof value === "string" || typeof value === "number") {
    const text = String(value);
    return isSecret || redact(text) !== text ? replace(text) : value;
  }
  if (typeof value !== "object" || value === null) return value;
  // A module or node may be named `auth`.
  const hasChosenKeys = field === "modules" || field === "nodes";
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [
      name,
      replaceSecrets(item, replace, isSecret || (!hasChosenKeys && isLikelySecretName(name)), name),
    ]),
  );
}

export const redactedSettings = (settings: unknown): unknown =>
  replaceSecrets(settings, () => PLACEHOLDER, false);

export function settingsSecrets(settings: unknown): string[] {
  const secrets: string[] = [];
  const collect = (secret: string): string => {
    secrets.push(secret, ...secretsIn(secret), secret.replace(/^(?:bearer|basic) /i, ""));
    return secret;
  };
  replaceSecrets(settings, collect, false);
  return secrets;
}
