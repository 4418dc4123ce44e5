/** Changes what a module's source replicates, and how. */
import type { PathPlan } from "../contract/protect/added-paths.ts";
import { type Parameter, splitList } from "../module/parameters/declarations.ts";
import { resolveValues, type Values } from "../module/parameters/values.ts";
import { ProblemCollector } from "../module/problem.ts";
import { escapeXml } from "../module/write/xml-writer.ts";
import { normalizeText, parseXml, type XmlElement } from "../module/xml.ts";
import type { SyncMode } from "../replication/sync-modes.ts";
import { err, ok, type Result } from "../shared/result.ts";
import { IGNORE_VARIABLE } from "../units/paths/watch-settings.ts";
import { CONFIGURATION_PATH, type ModuleFiles } from "./module-files.ts";
import { parametersOf, textOf, valuesOf, withText } from "./module-parameters.ts";
import { TEMPLATE_PATH } from "./templates.ts";

/** `values` override those of the installed version. */
export type ChangedSource = { readonly files: ModuleFiles; readonly values: Values };

type PathList = "add" | "ignore" | "mount";

const PARAMETERS: Readonly<Record<PathList, readonly string[]>> = {
  add: ["extra_directories", "directories"],
  ignore: ["ignore"],
  mount: ["mounted_files"],
};
const VARIABLES = { ignore: IGNORE_VARIABLE, mount: "MOUNTED_FILES" } as const;

/** Replicates the added paths, and records the files to mount. */
export function withPathPlan(
  source: ModuleFiles,
  moduleId: string,
  { added, mounted }: PathPlan,
): Result<ChangedSource, string> {
  const first = withPaths(source, moduleId, "add", added);
  if (!first.ok) return first;
  const second = withPaths(first.value.files, moduleId, "mount", mounted);
  if (!second.ok) return second;
  const values = new Map([...first.value.values, ...second.value.values]);
  return ok({ files: second.value.files, values });
}

/** Extends the module's list parameter if it has one, and otherwise edits its XML. */
export function withPaths(
  source: ModuleFiles,
  moduleId: string,
  action: PathList,
  paths: readonly string[],
): Result<ChangedSource, string> {
  if (paths.length === 0) return ok({ files: source, values: new Map() });
  const parameters = parametersOf(source);
  const isSuitable = ({ name, isList }: Parameter): boolean =>
    isList && PARAMETERS[action].includes(name);
  const name = parameters.find(isSuitable)?.name;
  if (name !== undefined) {
    const stored = valuesOf(source);
    const resolved = stored.ok ? resolveValues(parameters, stored.value, moduleId) : stored;
    if (!resolved.ok) return resolved;
    const list = new Set([...(resolved.value.get(name) ?? []), ...paths]);
    return ok({ files: source, values: new Map([[name, [...list].join()]]) });
  }
  return withXml(source, action === "add" ? "replicated" : "user", (xml, elements) =>
    action === "add"
      ? withReplicated(xml, elements, paths)
      : withListed(xml, elements, VARIABLES[action], paths),
  );
}

/** Takes paths out of the module's list parameters, and otherwise out of its XML. */
export function withoutPaths(
  source: ModuleFiles,
  moduleId: string,
  paths: readonly string[],
): Result<ChangedSource, string> {
  const parameters = parametersOf(source);
  const stored = valuesOf(source);
  const resolved = stored.ok ? resolveValues(parameters, stored.value, moduleId) : stored;
  if (!resolved.ok) return resolved;
  const values = new Map<string, string>();
  const remaining = new Set(paths);
  for (const { name } of parameters.filter(({ isList }) => isList)) {
    const isReplicated = PARAMETERS.add.includes(name);
    const items = resolved.value.get(name) ?? [];
    const kept = items.filter((item) => !paths.includes(item));
    if (kept.length === items.length || !(isReplicated || PARAMETERS.mount.includes(name)))
      continue;
    values.set(name, kept.join());
    if (isReplicated) for (const item of items) remaining.delete(item);
  }
  const changed = withXml(source, "replicated", (xml, elements) =>
    // An edit moves the text after it.
    elements.reduceRight((text, element) => {
      const attribute = (name: string): string => element.attributes.get(name)?.value ?? "";
      const [before, after] = [text.slice(0, element.offset), text.slice(element.endOffset)];
      const dir = attribute("dir").replace(/\/$/u, "");
      if (element.name === "replicated" && paths.includes(dir)) {
        remaining.delete(dir);
        return before.replace(/\n[ \t]*$/u, "") + after;
      }
      const isMounted = element.name === "var" && attribute("name") === VARIABLES.mount;
      const listed = isMounted ? splitList(attribute("value")) : [];
      const kept = listed.filter((item) => !paths.includes(item));
      if (kept.length === listed.length) return text;
      return `${before}<var name="${VARIABLES.mount}" value="${escapeXml(kept.join())}"/>${after}`;
    }, xml),
  );
  if (!changed.ok) return changed;
  if (remaining.size === 0) return ok({ files: changed.value.files, values });
  return err(
    `${[...remaining].join(", ")} is not among the paths that ${moduleId} lists: see mirrorfarm module show ${moduleId}`,
  );
}

/** For each `<rfs>`, sets the parameter that `sync` names, or else the attribute itself. */
export function withSyncMode(source: ModuleFiles, mode: SyncMode): Result<ChangedSource, string> {
  const parameters = parametersOf(source);
  const stored = valuesOf(source);
  const values = new Map<string, string>();
  let enablesWriteback = false;
  const changed = withXml(source, "rfs", (xml, elements) => {
    const all = elements.filter(({ name }) => name === "rfs");
    if (all.length === 0) return null;
    // An edit moves the text after it.
    return all.reduceRight((text, rfs) => {
      const old = rfs.attributes.get("sync")?.value;
      enablesWriteback ||=
        mode === "disk" && old !== mode && rfs.attributes.get("writeback")?.value === "on";
      const parameter = parameters.find(({ name }) => old === `%${name}%`);
      if (parameter === undefined) return withSyncAttribute(text, rfs, mode);
      const current = (stored.ok && stored.value.get(parameter.name)) || parameter.default;
      if (current !== mode) values.set(parameter.name, mode);
      return text;
    }, xml);
  });
  if (enablesWriteback) {
    return err(
      `the mode disk would turn on writeback="on" of <rfs>, which is unsafe for databases: export the module, and change both attributes in ${CONFIGURATION_PATH}`,
    );
  }
  return changed.ok ? ok({ files: changed.value.files, values }) : changed;
}

function withSyncAttribute(xml: string, rfs: XmlElement, mode: SyncMode): string {
  const old = rfs.attributes.get("sync");
  if (old === undefined && mode === "write") return xml;
  const offset = old?.nameOffset ?? rfs.offset;
  const [before, after] = [xml.slice(0, offset), xml.slice(offset)];
  return old === undefined
    ? before + after.replace("<rfs", `<rfs sync="${mode}"`)
    : before + after.replace(/^sync\s*=\s*(["']).*?\1/su, `sync="${mode}"`);
}

/** `edit` returns null if the element `needed` is missing. */
function withXml(
  source: ModuleFiles,
  needed: string,
  edit: (xml: string, elements: readonly XmlElement[]) => string | null,
): Result<ChangedSource, string> {
  const xml = normalizeText(textOf(source, CONFIGURATION_PATH));
  const edited = edit(
    xml,
    parseXml(xml, new ProblemCollector(CONFIGURATION_PATH, xml)).flatMap(flatten),
  );
  if (edited === null) return err(`${CONFIGURATION_PATH} has no <${needed}>: add one`);
  if (edited === xml) return ok({ files: source, values: new Map() });
  const files = withText(source, CONFIGURATION_PATH, edited);
  // Without its mark, `module create` does not replace the edited module with the template.
  return ok({ files: files.filter(({ path }) => path !== TEMPLATE_PATH), values: new Map() });
}

const flatten = (element: XmlElement): XmlElement[] => [
  element,
  ...element.children.flatMap(flatten),
];

function withReplicated(
  xml: string,
  elements: readonly XmlElement[],
  paths: readonly string[],
): string | null {
  const last = elements.findLast(({ name }) => name === "replicated");
  const added = paths.map((path) => `<replicated dir="${escapeXml(path)}"/>`);
  return last === undefined ? null : insertAfter(xml, last, added);
}

function withListed(
  xml: string,
  elements: readonly XmlElement[],
  variableName: string,
  paths: readonly string[],
): string | null {
  const existing = elements.find(
    ({ name, attributes }) => name === "var" && attributes.get("name")?.value === variableName,
  );
  const list = new Set([...splitList(existing?.attributes.get("value")?.value ?? ""), ...paths]);
  const variable = `<var name="${variableName}" value="${escapeXml([...list].join())}"/>`;
  if (existing !== undefined) {
    return xml.slice(0, existing.offset) + variable + xml.slice(existing.endOffset);
  }
  const user = elements.find(({ name }) => name === "user");
  // Adding the element would enable scripts that the module does not run today.
  if (user === undefined) return null;
  const last = user.children.at(-1);
  if (last !== undefined) return insertAfter(xml, last, [variable]);
  const filled = xml
    .slice(user.offset, user.endOffset)
    .replace(/\/>$|<\/user\s*>$/u, (end) => `${end === "/>" ? ">" : ""}${variable}</user>`);
  return xml.slice(0, user.offset) + filled + xml.slice(user.endOffset);
}

function insertAfter(xml: string, sibling: XmlElement, lines: readonly string[]): string {
  const start = xml.lastIndexOf("\n", sibling.offset) + 1;
  const indent = /^[ \t]*/u.exec(xml.slice(start, sibling.offset))?.[0] ?? "";
  const added = lines.map((line) => `\n${indent}${line}`).join("");
  return xml.slice(0, sibling.endOffset) + added + xml.slice(sibling.endOffset);
}
