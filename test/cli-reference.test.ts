/** Generates docs/reference/cli.md from the commands' own help. */
import { expect, test } from "vitest";
import type { CommandHelp } from "../command/programs.ts";
import { anchorOf } from "../packaging/lambda/doc-pages.ts";
import { describeCommands } from "../packaging/manual.ts";
import { ROOT } from "../packaging/sources.ts";

const depthOf = ({ path }: CommandHelp): number => path.split(" ").length;

/** An option with its description, which may continue on further lines. */
const OPTION = /\n {2}-.*(?:\n {4,}\S.*)*/g;
/** A titled list of commands in the top-level help. */
const COMMAND_GROUP = /\n\n(?!Options|Examples)([A-Z].*):((?:\n .*)+)/g;
/** An option that this many commands describe in the same words is described only once. */
const SHARED_USES_MIN = 4;

const oneLine = (text: string): string => text.trim().replace(/\s+/g, " ");
const nameOf = (option: string): string => /--[a-z-]+/.exec(option)?.[0] ?? "";
const block = (text: string): string => `\`\`\`text\n${text}\n\`\`\``;

/** The most common description of each frequent option, by the option's name. */
function sharedOptions(commands: readonly CommandHelp[]): Map<string, string> {
  const options = commands.flatMap(({ text }) => text.match(OPTION) ?? []);
  const frequent = [...Map.groupBy(options, oneLine).values()]
    .filter((uses) => uses.length >= SHARED_USES_MIN)
    .sort((a, b) => a.length - b.length);
  return new Map(frequent.map(([option = ""]) => [nameOf(option), option]));
}

/** The help without what the page has elsewhere: the command's name, subcommands and shared options. */
function section(command: CommandHelp, shared: ReadonlyMap<string, string>): string {
  const heading = `${depthOf(command) > 2 ? "###" : "##"} ${command.path}`;
  const isShared = (option: string): boolean =>
    oneLine(shared.get(nameOf(option)) ?? "") === oneLine(option);
  const help = command.text.replace(/\n +-h, --help .*/, "");
  if (depthOf(command) === 1) return `${heading}\n\n${block(help.replace(COMMAND_GROUP, ""))}`;
  if (!help.startsWith("Usage: ")) return `${heading}\n\n${block(help)}`;

  const [usage = "", summary = "", ...rest] = help.split("\n\n");
  const syntax = usage.replace("Usage: mirrorfarm ", "").replace(" [options]", "");
  const names = (help.match(OPTION) ?? []).filter(isShared).map((one) => `\`${nameOf(one)}\``);
  const details = rest
    .map((part) => part.replace(OPTION, (option) => (isShared(option) ? "" : option)))
    .filter((part) => part !== "Options:" && !part.startsWith("Commands:"))
    .map((part) => part.replace(/^(Arguments|Options):\n/, ""));
  const intro = `\`${syntax}\`: ${oneLine(summary).replace(/\.?$/, ".").replaceAll("<", "&lt;")}`;
  return [
    heading,
    names.length > 0 ? `${intro}\nShared options: ${names.join(", ")}.` : intro,
    ...(details.length > 0 ? [block(details.join("\n\n"))] : []),
  ].join("\n\n");
}

function page(commands: readonly CommandHelp[]): string {
  const groups = [...(commands[0]?.text.matchAll(COMMAND_GROUP) ?? [])].map(([, title, list]) => {
    const names = (list?.match(/(?<=\n {2})[a-z]+/g) ?? []).filter((name) => name !== "help");
    const links = names.map((name) => `[${name}](#${anchorOf(`mirrorfarm ${name}`)})`);
    return `| ${title} | ${links.join(", ")} |`;
  });
  const shared = sharedOptions(commands);
  const rows = [...shared]
    .filter(([name]) => name !== "--help")
    .map(([, option]) => option.trim().split(/ {2,}/))
    .map(([flags, ...text]) => `| \`${flags}\` | ${oneLine(text.join(" "))} |`);
  return `# Command line

*Generated from the commands' help. Do not edit: change the command, then run \`npm run docs\`.*

\`mirrorfarm COMMAND --help\` and \`man mirrorfarm\` show the same help. The section \`mirrorfarm\` has the global options,
the environment variables and the exit codes. The \`safekit\` command has [its own page](safekit.md).

| task | commands |
| --- | --- |
${groups.join("\n")}

## Shared options

These options mean the same in each command that lists them as shared.

| option | effect |
| --- | --- |
${rows.sort().join("\n")}

${commands.map((command) => section(command, shared)).join("\n\n")}
`;
}

test("docs/reference/cli.md matches the help (npm run docs regenerates it)", async () => {
  await expect(page(describeCommands(ROOT))).toMatchFileSnapshot("../docs/reference/cli.md");
});
