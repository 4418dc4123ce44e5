import { CLUSTER } from "../elements/cluster.ts";
import { type AnyAttribute, listElements, type SpecEntry } from "../elements/element.ts";
import { SAFE } from "../elements/service.ts";
import { SETTINGS } from "../elements/settings.ts";

/**
 * Generates docs/reference/modules.md from the parser's schema. A test compares it with the file;
 * `vitest run reference-document -u` updates the file.
 */
export function referenceDocument(): string {
  return `${[
    INTRODUCTION,
    "## userconfig.xml",
    ...listElements(SAFE).map(describeElement),
    describeSettings(),
    RULES,
    "## cluster.xml",
    ...listElements(CLUSTER).map(describeElement),
  ].join("\n\n")}\n`;
}

function describeElement({ path, spec }: SpecEntry): string {
  const short = path.replace(/^safe\/service\//u, "");
  const parts = [`### \`${short}\``, spec.description.replaceAll("<", "&lt;")];
  if (spec.support !== "acted") parts.push(`**${ignoredSentence(spec.why)}**`);
  const attributes = Object.values(spec.attributes);
  if (attributes.length > 0) {
    const head = "| Attribute | Value | Default | Meaning |\n|---|---|---|---|";
    parts.push([head, ...attributes.map(describeAttribute)].join("\n"));
  }
  return parts.join("\n\n");
}

function describeAttribute(attribute: AnyAttribute): string {
  const { name, type, support, why, description } = attribute;
  const meaning = support === "acted" ? description : `**${ignoredSentence(why)}** ${description}`;
  // "Syntax and limits" explains the suffixes once.
  const value = type.description.replace(/\(d h m s ms us\), a bare number is in (\w+)/u, "($1)");
  const cells = [`\`${name}\``, value, describeDefault(attribute), meaning];
  return `| ${cells.map(escapeCell).join(" | ")} |`;
}

function describeSettings(): string {
  const rows = Object.entries(SETTINGS).map(([name, { type, defaultText, description }]) => {
    const cells = [`\`${name}\``, type.description, defaultText ?? "", description];
    return `| ${cells.map(escapeCell).join(" | ")} |`;
  });
  return `### Settings in variables

Mirrorfarm itself reads these variables of \`<user>\`, as in \`<var name="SERVICE_PORTS" value="80,443"/>\`.
An invalid value or a misspelled name gets a warning instead of an error, because a script may use the variable too.

| Variable | Value | Default | Meaning |
|---|---|---|---|
${rows.join("\n")}`;
}

/** In Markdown, `|` would end the cell and `<` would start an HTML tag. */
const escapeCell = (cell: string): string => cell.replaceAll("|", "\\|").replaceAll("<", "&lt;");

function describeDefault({ isRequired, defaultText }: AnyAttribute): string {
  if (isRequired) return "required";
  return defaultText === null ? "" : `\`${defaultText}\``;
}

const ignoredSentence = (why: string): string => `Ignored${why === "" ? "" : `: ${why}`}.`;

const INTRODUCTION = `# Module files

*Generated from \`model/module/elements/\`, the table that the parser itself reads. Do not edit: change the
table, then run \`npx vitest run reference-document -u\`.*

A module file (\`.safe\`) is a zip file with \`conf/userconfig.xml\` (the configuration) and scripts
in \`bin/\`. Files written for SafeKit are read unchanged. An ignored setting
produces a warning; an unknown one is an error, reported with its line, column and a suggested
spelling. \`mirrorfarm module validate FILE.safe\` shows both.

## Syntax and limits

- Text in UTF-8, UTF-16 or the declared encoding, with at most the bare
  \`<!DOCTYPE safe>\`: no DTD, custom entities or processing instructions. At most 1 MiB, 50
  levels, 10 000 elements and attributes, 64 KiB per value.
- \`<macro name="X" value="v"/>\`, before or inside \`<safe>\`: every \`%X%\` that follows becomes v. Other
  names come from the environment. An undefined name gets a warning; it stays text in a variable's value
  or a checker's \`arg\`, and is otherwise an error on the node. Date formats such as \`%Y%m%d\` are text.
- Durations take a suffix: \`d h m s ms us\`. A bare number is in the unit that the tables give in parentheses. A value that
  would be rounded to 0 is an error.
- Numbers are plain decimal digits. Keyword values ignore case; on, yes and true are the same.
- A replicated directory is absolute, has no \`.\` or \`..\`, is not inside another one, and is not
  a system directory (\`/\`, \`/etc\`, \`/usr\`, \`/proc\`, \`/run\`, …).
- A virtual IP cannot be a loopback, link-local, multicast, unspecified or reserved address.

The zip file: at most 10 MiB packed, 50 MiB unpacked, 1 000 entries, 10 levels; names that are valid on
Windows too and do not begin with \`-\` or \`~\`; regular files and directories only. Executables
get mode 0755, other files 0644. Two names that differ only in case, entries that
overlap, data outside the entries, and a checksum that does not match are refused.
A single top folder is removed, and files left by macOS, Windows, editors and git are skipped. Scripts in \`bin/\` lose
CRLF line ends and byte order marks, and are executable if they begin with \`#!\`.`;

const RULES = `### Failover rules

The text of \`<failover>\`, usually in a CDATA section:

\`\`\`
label: if ( expression ) then action();
\`\`\`

- An expression compares resources with states, \`tcp.web == down\`, and joins comparisons with
  \`!\`, \`&&\`, \`||\` and parentheses. \`/* … */\` is a comment.
- A resource is \`class.id\`, with \`local.\` (the default) or \`remote.\` before it. As id, \`?\` means any
  resource of the class and \`*\` means all of them.
- States: \`init\`, \`down\`, \`up\`, \`unknown\`. Actions: \`stop()\`, \`stopstart()\`, \`wait()\`, \`restart()\`,
  \`swap()\`. \`remote.\` and \`swap()\` require a mirror.
- Rules in Lua (\`--Lua Rules\`), \`cluster()\` and assignments such as \`rfs.uptodate=up\` are accepted but
  have no effect.`;
