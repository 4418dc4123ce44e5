/**
 * Placeholders for secret parameters. A secret never enters XML or macro expansion, so it can
 * hold any characters and no error message can quote it.
 */
import { err, ok, type Result } from "../../shared/result.ts";
import type { ModuleConfig } from "../config.ts";

const SECRET_BYTES_MAX = 8192;

/** Shown as the value. The control plane replaces `new` with a fingerprint when it stores it. */
export const secretMask = (fingerprint = "new"): string => `[secret ${fingerprint}]`;
export const isSecretMask = (text: string): boolean =>
  /^\[secret (?:new|[0-9a-f]{8})\]$/u.test(text);

/** The value of the secret's macro. */
export const secretReference = (name: string): string => `{secret.${name}}`;
const REFERENCE = /\{secret\.(\w+)\}/gu;

/** Stored modules have this element, and are recognized by its exact text. */
export const secretElement = (name: string): string =>
  `<secret name="${name}" needs="Mirrorfarm 0.3.0"/>`;
const ELEMENT = new RegExp(secretElement(String.raw`(\w+)`), "gu");

/** The secrets that a rendered configuration needs. */
export const secretNames = (xml: string): string[] =>
  [...xml.matchAll(ELEMENT)].map(([, name = ""]) => name);

export const withSecretMacros = (xml: string): string =>
  xml.replace(
    ELEMENT,
    (_element, name: string) => `<macro name="${name}" value="${secretReference(name)}"/>`,
  );

/** A secret must fit an environment variable. */
export function whyNotSecret(value: string): string | null {
  if (value.includes("\0") || !value.isWellFormed())
    return "a secret must be Unicode text without NUL";
  const bytes = encodeURIComponent(value).replace(/%../gu, "x").length;
  return bytes > SECRET_BYTES_MAX ? `a secret has at most ${SECRET_BYTES_MAX} bytes` : null;
}

/** Puts secrets into the scripts' variables. Other attributes appear in status or in `ps`. */
export function bindSecrets(
  config: ModuleConfig,
  secrets: ReadonlyMap<string, string>,
): Result<ModuleConfig, { readonly misplaced: string }> {
  const elsewhere = JSON.stringify({ ...config, macros: [], user: null });
  const misplaced = [...secrets.keys()].find((name) => elsewhere.includes(secretReference(name)));
  if (misplaced !== undefined) return err({ misplaced });
  if (config.user === null) return ok(config);
  const vars = config.user.vars.map((variable) => {
    const secretValue = variable.value.replace(
      REFERENCE,
      (reference, name: string) => secrets.get(name) ?? reference,
    );
    return secretValue === variable.value ? variable : { ...variable, secretValue };
  });
  return ok({ ...config, user: { ...config.user, vars } });
}
