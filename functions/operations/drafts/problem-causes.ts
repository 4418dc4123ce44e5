/** Finds the parameter whose value caused a problem of the rendered module. Pure. */
import type { DraftProblem } from "#model/contract/cluster/drafts.ts";
import { resolveValues } from "#model/module/parameters/values.ts";
import { quote } from "#model/module/problem.ts";
import { normalizeText } from "#model/module/xml.ts";
import { CONFIGURATION_PATH, type ModuleFiles } from "#model/module-file/module-files.ts";
import { parametersOf, textOf, valuesOf } from "#model/module-file/module-parameters.ts";

/** The attribute and the macro in `<http url>: "health" (from "%url%") is not a URL`. */
const XML_CONTEXT = /^<\w+ \w+>: | \(from "[^"]*"\)/gu;

interface Item {
  readonly name: string;
  readonly type: string;
  readonly text: string;
}

export interface DraftSource {
  readonly moduleId: string;
  /** With the draft's edits and values, before rendering. */
  readonly files: ModuleFiles;
  /** The XML is a template's, so the user has never seen its lines. */
  readonly isTemplate: boolean;
}

export function withCauses(problems: readonly DraftProblem[], source: DraftSource): DraftProblem[] {
  if (problems.length === 0) return [];
  const items = itemsOf(source);
  // Rendering keeps line numbers.
  const lines = normalizeText(textOf(source.files, CONFIGURATION_PATH)).split("\n");
  return problems.map((problem) => {
    const { location, ...unlocated } = problem;
    if (problem.parameter !== undefined || problem.field !== undefined) return problem;
    if (location === undefined) {
      const claims = items.filter(({ type }) => type === "address" || type === "directory");
      return withParameter(problem, firstMentioned(claims, problem.message));
    }
    if (location.file !== CONFIGURATION_PATH) return problem;
    const used = items.filter(({ name }) => lines[location.line - 1]?.includes(`%${name}%`));
    const mentioned = firstMentioned(used, problem.message);
    // In the user's own XML, a line with a parameter can have any other mistake.
    if (!source.isTemplate) return withParameter(problem, mentioned);
    const cause = mentioned ?? used[0] ?? firstMentioned(items, problem.message);
    const message = cause ? problem.message.replace(XML_CONTEXT, "") : problem.message;
    return withParameter({ ...unlocated, message }, cause);
  });
}

const withParameter = (problem: DraftProblem, cause: Item | undefined): DraftProblem =>
  cause === undefined ? problem : { ...problem, parameter: cause.name };

function itemsOf({ files, moduleId }: DraftSource): Item[] {
  const parameters = parametersOf(files);
  const values = valuesOf(files);
  const resolved = values.ok ? resolveValues(parameters, values.value, moduleId) : values;
  if (!resolved.ok) return [];
  return parameters.flatMap(({ name, type }) =>
    (resolved.value.get(name) ?? []).map((text) => ({ name, type, text })),
  );
}

/** A message names the module's own value before the one that it clashes with. */
function firstMentioned(items: readonly Item[], message: string): Item | undefined {
  return items
    .map((item) => ({ item, index: mentionOf(item, message) }))
    .filter(({ index }) => index >= 0)
    .toSorted((a, b) => a.index - b.index || b.item.text.length - a.item.text.length)[0]?.item;
}

function mentionOf({ type, text }: Item, message: string): number {
  if (type === "address")
    return message.search(new RegExp(`(?<=^|[ "])${RegExp.escape(text)}(?![.:]?[\\w-])`, "u"));
  const index = message.indexOf(quote(text));
  // A template may replicate a path below the directory.
  return index < 0 && type === "directory" ? message.indexOf(`"${text}/`) : index;
}
