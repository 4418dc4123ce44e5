/** Finds the accounts that a module runs programs as. Only they and root may use its files. */
import { settingOf } from "../module/variables.ts";

export const USERS_VARIABLE = "APPLICATION_USERS";

/** The hooks of a stack's parts. They name accounts that most modules never use, and give them no file. */
export const PARTS_FOLDER = "bin/parts";

const USERS_MAX = 32;
const REFERENCES_MAX = 1_000;
const ACCOUNT = /^\w[\w.@-]{0,63}$/u;
const WORD = /(?:"[^"]*"|'[^']*'|[^\s"';&|)`])+|[;&|)`]/gu;
const COMMAND =
  /(?<![\w.$-])(su|runuser|gosu|setuidgid|sudo|setpriv|chpst|systemd-run|(?:start-stop-)?daemon)[ \t](?=(.{1,2000}))/gu;
/** These commands take the user as their first operand; the others only as an option. */
const TAKES_OPERAND = ["su", "runuser", "gosu", "setuidgid"];
const USER_OPTION = /^(?:-[a-zA-Z]{0,3}u|--(?:user|reuid|uid|chuid))(?:=(.*))?$/u;
const OPTION_WITH_VALUE = /^(?:-[a-z]{0,3}[csgGw]|--(?:command|shell|group|supp-group))$/u;

type Variable = { readonly name: string; readonly value: string };

/** The arguments up to the end of the command, without their quotes. */
function argumentsOf(text: string): readonly string[] {
  const words = text.match(WORD) ?? [];
  const end = words.findIndex((word) => /^[;&|)`]$/u.test(word));
  return words.slice(0, end < 0 ? undefined : end).map((word) => word.replace(/["']/gu, ""));
}

function userOf(command: string, words: readonly string[]): string | undefined {
  for (const [index, word] of words.entries()) {
    const option = USER_OPTION.exec(word);
    if (option !== null) return option[1] ?? words[index + 1];
    if (word.startsWith("-") || OPTION_WITH_VALUE.test(words[index - 1] ?? "")) continue;
    if (TAKES_OPERAND.includes(command)) return word;
    // What follows are the options of the program that sudo runs as root.
    if (command === "sudo") return undefined;
  }
  return undefined;
}

/** Every value that the code may give to a variable, or pass to one of its functions as `$1`. */
function valuesIn(code: string): readonly Variable[] {
  const functions = new Set(code.match(/\b\w{1,64}(?= ?\(\))/gu));
  const assignments = [...code.matchAll(/\b(\w{1,64})=(\S{1,200})/gu)];
  const calls = [...code.matchAll(/^[ \t]*(\w+) +(\S{1,200})/gmu)]
    .filter(([, name = ""]) => functions.has(name))
    .map(([call, , value]) => [call, "1", value]);
  return [...assignments, ...calls].map(([, name = "", value = ""]) => ({
    name,
    value: argumentsOf(value)[0] ?? "",
  }));
}

/** Names or numeric ids. `texts` are the module's scripts and the files that they may source. */
export function applicationUsers(
  texts: readonly string[],
  variables: readonly Variable[],
): readonly string[] {
  const code = texts.join("\n").replace(/(?<=^|\s)#.*|\\\r?\n/gmu, " ");
  const values = Map.groupBy([...variables, ...valuesIn(code)], ({ name }) => name);
  const found = new Set([
    ...settingOf({ user: { vars: variables } }, USERS_VARIABLE),
    ...[...code.matchAll(COMMAND)].flatMap(
      ([, command = "", rest = ""]) => userOf(command, argumentsOf(rest)) ?? [],
    ),
  ]);
  // The loop also visits the values that it adds.
  for (const word of found) {
    if (found.size > REFERENCES_MAX) break;
    const [, name = "", fallback = ""] =
      /^\$\{?(\w+)(?::?[-=]([^}]+))?\}?(?::|$)/u.exec(word) ?? [];
    found.add(fallback);
    for (const { value } of values.get(name) ?? []) found.add(value);
  }
  return [...found]
    .map((word) => word.replace(/:.*/u, ""))
    .filter((word) => ACCOUNT.test(word))
    .slice(0, USERS_MAX);
}
