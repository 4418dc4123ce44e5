/** Finds SafeKit features that a module's scripts use and a Mirrorfarm node lacks. */
import { privatePaths } from "../diagnostics/module-secrets.ts";
import { IGNORED_VERBS } from "../module/ignored-verbs.ts";
import { PROBLEMS_MAX, type Problem, ProblemCollector, quote } from "../module/problem.ts";
import { isWindowsModule } from "../module/systems.ts";
import { USERS_VARIABLE } from "./application-users.ts";
import { CONFIGURATION_PATH, type ModuleFiles } from "./module-files.ts";
import { textOf } from "./module-parameters.ts";

const SCRIPT_BYTES_MAX = 256 * 1024;
const LINE_LENGTH_MAX = 2_000;
const HELPERS = ["safekit", "mirrorfarm", "boundcmd", "xpathGet", "gencron"];
const DIRECTORIES = ["safekit", "modules", "private", "bin"];
const VARIABLES = /^SAFE(MODULE|BIN|VAR|USERBIN|USERCONF|USERVAR)?$/u;
const CHANGES_USER = /(?:^|[\s;&|(/])(?:su|runuser|setpriv|sudo\s.*-u|sudo -u)\s|--chuid|--uid=/u;

type Context = {
  /** The script and the configuration, either of which can define a variable. */
  readonly definitions: string;
  readonly privateFiles: readonly string[];
  /** The text before the match changes to another user. */
  readonly isOtherUser: boolean;
};
type Rule = readonly [pattern: RegExp, warning: (word: string, context: Context) => string | null];

const FIXED_PATHS: readonly Rule[] = [
  [
    /\/opt\/safekit\b/gu,
    () =>
      "/opt/safekit does not exist here: use $SAFE in scripts, and a name in bin/ for a checker",
  ],
  [/\/var\/safekit\b/gu, () => "/var/safekit does not exist here: use $SAFEUSERVAR in scripts"],
];

const SCRIPT_RULES: readonly Rule[] = [
  ...FIXED_PATHS,
  [
    /\$\{?SAFE(?:BIN\}?"?|\}?"?\/private\/bin)\/([\w.-]+)/gu,
    (name) =>
      HELPERS.includes(name)
        ? null
        : `SafeKit's program ${quote(name)} is not available: $SAFEBIN has boundcmd and xpathGet`,
  ],
  [
    /\$\{?SAFE\}?"?\/(private\/(?!bin\b)[\w.-]+|[\w.-]+)/gu,
    (name) =>
      DIRECTORIES.includes(name)
        ? null
        : `$SAFE/${name} does not exist here: $SAFE has safekit, modules/NAME and private/bin`,
  ],
  [
    /\$\{?(SAFE(?:WEB|USER|CONF|PRIV|LIB|HOST|LOG)\w*)/gu,
    (name, { definitions }) =>
      VARIABLES.test(name) || [`${name}=`, `"${name}"`].some((text) => definitions.includes(text))
        ? null
        : `$${name} is not set here: define it with <var>`,
  ],
  [/(?:\bsafekit|\$\{?SAFEKIT\}?)"?\s+(?:-H\s+\S+\s+)?([\w-]+(?: +[\w.]+)?)/gu, unsupportedVerb],
  [
    /\b(?:su|runuser|sudo)(?: +-\w*)* +"?(?:\$\(|`)/gu,
    (_, { definitions }) =>
      definitions.includes(USERS_VARIABLE)
        ? null
        : `a user that a command prints cannot read the module's files: name it in <var name="${USERS_VARIABLE}">`,
  ],
  [/\/(gencron)\b/gu, unsupportedVerb],
  [
    /\bsafekit"?\s+-H\b/gu,
    () => "safekit -H needs credentials: set MIRRORFARM_URL and MIRRORFARM_SECRET in the script",
  ],
  [
    /\b(?:systemctl|service)\s.*\b(safeadmin|safewebserver|safeagent)\b/gu,
    (name) => `the service ${name} does not exist here: the agent's unit is mirrorfarm`,
  ],
  [
    /(?<!>\s?"?)(\$\{?SAFE(?:USER)?VAR\b\}?|\bsafekit(?="?\s+(?!boundcmd|xpathGet)))/gu,
    (word, { isOtherUser }) => (isOtherUser ? `only root can use ${word}` : null),
  ],
  [
    /(?:\$\{?SAFEUSER(?:BIN|CONF)\}?"?|\/modules\/[^/\s]+\/(?:bin|conf))(\/[\w./-]+)/gu,
    (name, { isOtherUser, privateFiles }) => {
      const path = privateFiles.find((file) => file.endsWith(name));
      if (!isOtherUser || path === undefined) return null;
      return `only root can read ${path}, because it holds a secret: chown it before this command`;
    },
  ],
];

function unsupportedVerb(words: string): string | null {
  const isCalled = (name: string): boolean =>
    `${words.replace(/ +/u, " ")} `.startsWith(`${name} `);
  const ignored = IGNORED_VERBS.find(({ names, succeeds }) => !succeeds && names.some(isCalled));
  return ignored
    ? `safekit ${ignored.names.find(isCalled)} is not supported: ${ignored.why}`
    : null;
}

export function portabilityWarnings(files: ModuleFiles, xml: string): readonly Problem[] {
  if (isWindowsModule(files)) return [];
  const privateFiles = privatePaths(files);
  const scan = (
    path: string,
    text: string,
    code: string,
    rules: readonly Rule[],
  ): readonly Problem[] => {
    const problems = new ProblemCollector(path, text);
    const definitions = text + xml;
    for (const { 0: line, index } of code.matchAll(/^.+$/gmu)) {
      if (line.length > LINE_LENGTH_MAX || !/safe/iu.test(line)) continue;
      for (const [pattern, warning] of rules) {
        for (const match of line.matchAll(pattern)) {
          const command =
            line
              .slice(0, match.index)
              .split(/&&|\|\||;/u)
              .at(-1) ?? "";
          const isOtherUser = CHANGES_USER.test(command);
          const message = warning(match[1] ?? "", { definitions, privateFiles, isOtherUser });
          if (message !== null) problems.warn(index + match.index, message);
        }
      }
    }
    return problems.warnings;
  };
  const inScripts = files
    .filter(
      ({ path, bytes }) =>
        path.startsWith("bin/") && bytes.length <= SCRIPT_BYTES_MAX && !bytes.includes(0),
    )
    .flatMap(({ path }) => {
      const text = textOf(files, path);
      return scan(path, text, blank(text, /(?<=^|\s)#(?!!).*/gmu), SCRIPT_RULES);
    });
  const inConfiguration = scan(CONFIGURATION_PATH, xml, blank(xml, /<!--.*?-->/gsu), FIXED_PATHS);
  return [...inConfiguration, ...inScripts].slice(0, PROBLEMS_MAX);
}

/** Hides comments, and keeps all offsets. */
const blank = (text: string, comment: RegExp): string =>
  text.replace(comment, (found) => found.replace(/[^\n]/g, " "));
