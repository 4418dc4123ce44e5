/**
 * Removes secrets from text: values in the usual syntaxes (`password=…`, a URL, a PEM key), and
 * literal values that a module's files assign to a secret-looking name. Every quantifier is bounded,
 * because a script's output is arbitrary.
 */
export const REDACTED = "[redacted]";

/** Replaces a secret in configuration, which is then refused. A script may well contain `REDACTED`. */
export const PLACEHOLDER = "[redacted by Mirrorfarm]";

export type Redact = (text: string) => string;

/** A shorter literal would match ordinary words; the patterns still remove it. */
const LITERAL_LENGTH_MIN = 4;
const LITERALS_MAX = 5_000;

const WORDS =
  "pass(?:word|wd|phrase)|(?<![a-z])(?:pass|pw)|(?!(?-i:PWD=/))pwd|secret|token|credential|(?:api|access|account|private|secret|license|encryption|signing|auth)[_.-]?key|(?<=[_.-])key";
/** The end of a secret's name. `password_file` and `token_ttl` are not secrets. */
const NAME_END = String.raw`(?:${WORDS})s?(?:[_.-]?(?:\d{1,3}|value|hash|base64|b64|old|new))?`;
const SECRET_NAME = new RegExp(`${NAME_END}$|^(?:pass|pw|authorization|cookie)$`, "i");
const QUOTED = String.raw`\\"[^"\n]{0,4096}\\"|"(?:[^"\\\n]|\\.){0,4096}"|'(?:[^'\n]|''){0,4096}'`;

/** Group 1 stays; group 2 is the secret. */
const ASSIGNMENTS: readonly RegExp[] = [
  String.raw`(://[^\s/:@]{0,256}:)([^\s/]{1,512})(?=@)`,
  String.raw`((?:authorization|cookie)["']?[ \t]{0,8}[:=][ \t]{0,8}["']?(?:(?:basic|bearer) )?)([^\n"']{1,8192})`,
  String.raw`(\bbearer )([\w.~+/=-]{16,8192})`,
  // In "by person:deploy-key: …", the name is an actor's and what follows is prose.
  String.raw`(${NAME_END}(?!: (?<=\bperson:[\w.-]{1,64}: ))(?:\\?["'])?[ \t]{0,8}(?:=>|:=|[=:])[ \t]{0,8})(${QUOTED}|\S{1,4096})`,
  String.raw`((?:--[\w-]{0,40}?(?:${NAME_END})|\b(?:requirepass|masterauth))[ \t]{1,8})(${QUOTED}|[^\s-]\S{0,4096})`,
  String.raw`(\b(?:password|identified by)[ \t]{1,8}(?:=[ \t]{0,8})?)('(?:[^'\n]|''){1,4096}')`,
  String.raw`(\b(?:mysql|mariadb)[\w-]{0,12} [^\n]{0,200}?(?<= )(?-i:-p)|\bsqlcmd [^\n]{0,200}?(?<= )(?-i:-P) ?|\bsshpass -p ?|\bcurl [^\n]{0,200}?(?<= )(?:-u|--user) [^\s:]{1,128}:)(${QUOTED}|\S{1,4096})`,
  String.raw`(${NAME_END}["'][^<>]{0,200}?\b(?:value|default)\s{0,8}=\s{0,8})(${QUOTED})`,
  String.raw`(\b(?:value|default)\s{0,8}=\s{0,8})(${QUOTED})(?=[^<>]{0,200}?\bname=["'][\w.-]{0,64}?${NAME_END}["'])`,
  String.raw`(<[\w.-]{0,64}?${NAME_END}>)([^<\n]{1,4096})(?=</)`,
].map((source) => new RegExp(source, "gi"));

/** Often, but not always, the end of a secret's name. */
const LIKELY_END =
  "(?<![a-z])(?:auth|creds|dsn|salt|psk|pin)|key_base|(?:preshared|master)key|(?:root|bind)pw|(?:store|key|db|ssh)pass";
const LIKELY_NAME = new RegExp(`(?:${LIKELY_END}|^key)$`, "i");
const ENV_OPTION = String.raw`(?<![\w-])(?-i:-e[ =]{0,8}(?=["']?[A-Z])|--env[ =]{1,8})`;

/**
 * Like `ASSIGNMENTS`, but removed only where they stand: `AUTH=trust` must neither remove that word
 * from all logs, nor make its file unreadable for the application.
 */
const LIKELY_ASSIGNMENTS: readonly RegExp[] = [
  ...['"', "'"].map(
    (quote) =>
      String.raw`((?:${ENV_OPTION}${quote}\w{1,128}|(?<!\S)${quote}[\w.-]{0,64}?${NAME_END})=)([^${quote}\n]{1,4096})(?=${quote})`,
  ),
  // Each image has its own names for its secrets.
  String.raw`(${ENV_OPTION}\w{1,128}=|--creds |(?:${LIKELY_END})(?:=| = |": ?(?=")))(${QUOTED}|\S{1,4096})`,
  String.raw`([?&](?:key|sig|(?:x-amz-)?signature)=)([^\s&"']{1,4096})`,
  String.raw`(https?://)([\w.~%-]{16,512})(?=@)`,
  String.raw`(\( ?["'][\w.-]{0,64}?(?:${NAME_END}|${LIKELY_END})["'],[ \t]{0,16})(${QUOTED})`,
].map((source) => new RegExp(source, "gi"));

/** Recognizable without a name. */
const TOKENS: readonly RegExp[] = [
  /\bmfk_[\w-]{16,512}|\bmft1\.[\w.:-]{16,512}/g,
  /(?<![\w-])eyJ[\w-]{8,4096}\.[\w-]{8,8192}\.[\w-]{0,4096}/g,
  /\b(?:AKIA|ASIA)[A-Z0-9]{16}\b|\b(?:gh[pousr]_|github_pat_|xox[abprs]-)[\w-]{16,512}/g,
  /(?<=hooks\.slack\.com\/services\/)[\w/]{1,256}/g,
  // The body of a PEM block whose first line was cut off.
  /^(?![0-9a-f]{64}\r?$)[A-Za-z0-9+/]{64}(?:[A-Za-z0-9+/]{6})?\r?$/gm,
  /^[A-Za-z0-9+/=]{1,70}(?=\r?\n-----END [A-Z ]{0,20}PRIVATE KEY)/gm,
];
const PRIVATE_KEY =
  /-----BEGIN [A-Z ]{0,20}PRIVATE KEY(?:(?!-----BEGIN)[\s\S]){0,16384}?-----END [A-Z ]{1,40}-----/g;

export const isSecretName = (name: string): boolean =>
  SECRET_NAME.test(name) && name !== "PWD" && name !== "OLDPWD";

export const isLikelySecretName = (name: string): boolean =>
  isSecretName(name) || LIKELY_NAME.test(name);

const quoteOf = (value: string): string => /^(\\"|["']).*\1$/.exec(value)?.[1] ?? "";

export function unquoted(value: string): string {
  const { length } = quoteOf(value);
  return value.slice(length, value.length - length);
}

/** `$NAME`, `$(command)` and `%NAME%` say where a secret comes from, which helps a diagnosis. */
export const isReference = (value: string): boolean =>
  /^(?:\$[A-Z_][A-Z0-9_]*|\$\{\w+\}|\$\(.*|%\w+%|)$/.test(value);

/** The values that a configuration file or script assigns to secret-looking names. */
export function secretsIn(text: string): string[] {
  return (
    ASSIGNMENTS.flatMap((pattern) => [...text.matchAll(pattern)])
      .map(([, , value = ""]) => unquoted(value))
      // An unquoted value may include the syntax around it, as in `"password=abc";`.
      .flatMap((value) =>
        isReference(value) ? [] : [value, value.replace(/^-|["';,)}]{1,4}$/g, "")],
      )
      .filter((value) => !isReference(value) && !/^(?:true|false|none|null)$/i.test(value))
  );
}

/** The result has as many lines as the input. */
export function redactor(secrets: readonly string[] = []): Redact {
  const literals = [...new Set(secrets.flatMap(spellingsOf))]
    .filter((secret) => secret.trim().length >= LITERAL_LENGTH_MIN)
    .sort((a, b) => b.length - a.length)
    .slice(0, LITERALS_MAX);
  return (input) => {
    let text = input.replace(PRIVATE_KEY, (block) => block.replace(/.+/g, REDACTED));
    for (const literal of literals) text = text.replaceAll(literal, REDACTED);
    for (const pattern of TOKENS) text = text.replace(pattern, REDACTED);
    for (const pattern of [...LIKELY_ASSIGNMENTS, ...ASSIGNMENTS])
      text = text.replace(pattern, redactAssignment);
    return text;
  };
}

function redactAssignment(match: string, prefix: string, value: string): string {
  if (isReference(unquoted(value))) return match;
  const quote = quoteOf(value);
  return `${prefix}${quote}${REDACTED}${quote}`;
}

/** As a secret appears in a URL, in JSON, in XML, after word splitting and in a shell trace. */
const spellingsOf = (secret: string): string[] =>
  secret
    .toWellFormed()
    .split(/\r?\n/)
    .flatMap((line) => [
      line,
      line.trim().replace(/\s+/g, " "),
      line.replaceAll("'", "'\\''"),
      encodeURIComponent(line),
      JSON.stringify(line).slice(1, -1),
      line.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll('"', "&quot;"),
      line.replaceAll("&quot;", '"').replaceAll("&lt;", "<").replaceAll("&amp;", "&"),
    ]);

/** Indented JSON that stays valid: only string values change. */
export const redactedJson = (value: unknown, redact: Redact): string =>
  `${JSON.stringify(
    value,
    (name, item: unknown) => {
      if (typeof item !== "string") return item;
      return isSecretName(name) ? REDACTED : redact(item);
    },
    2,
  )}\n`;

const TEXT_FIELDS = ["text", "why", "remedy", "warnings"];
/** Every text field of the contracts takes at least this many characters. */
const TEXT_LENGTH_ALLOWED = 500;

/**
 * Redacts the prose of a message, which stays valid for its schema. Outside the text fields,
 * single words other than URLs are identifiers:
 * a module may be named `postgres` even if that is also its password.
 */
export function redactedMessage(value: unknown, redact: Redact, field = ""): unknown {
  if (Array.isArray(value)) return value.map((item) => redactedMessage(item, redact, field));
  if (typeof value === "string") {
    if (TEXT_FIELDS.includes(field)) {
      return redact(value).slice(0, Math.max(value.length, TEXT_LENGTH_ALLOWED));
    }
    return / |:\/\//.test(value) ? redact(value).slice(0, value.length) : value;
  }
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [name, redactedMessage(item, redact, name)]),
  );
}
