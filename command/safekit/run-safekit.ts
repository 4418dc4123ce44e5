import { IGNORED_VERBS } from "#model/module/ignored-verbs.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { type Arguments, Invocation, type SafekitPorts, usageError } from "./invocation.ts";
import { ANY_WORDS, type Verb } from "./verb.ts";
import { synopsis, VERB_GROUPS } from "./verb-table.ts";

export function runSafekit(argv: readonly string[], ports: SafekitPorts): Promise<number> {
  return reportErrors(ports, async () => {
    const [hosts, args] = argv[0] === "-H" ? [argv[1], argv.slice(2)] : [undefined, argv];
    if (["-h", "--help", "help", undefined].includes(args[0])) {
      ports.out(help());
      return args.length === 0 ? EXIT.usage : EXIT.done;
    }
    const isCalled = (name: string): boolean =>
      name.split(" ").every((word, index) => args[index] === word);
    const ignored = IGNORED_VERBS.find(({ names }) => names.some(isCalled));
    if (ignored !== undefined) {
      const verdict = ignored.succeeds ? "is not needed" : "is not supported";
      ports.err(`safekit: ${ignored.names.find(isCalled)} ${verdict}: ${ignored.why}\n`);
      return ignored.succeeds ? EXIT.done : EXIT.failed;
    }
    const verb = Object.values(VERB_GROUPS)
      .flat()
      .find(({ name }) => isCalled(name));
    if (verb === undefined)
      throw usageError(`unknown command "${args.join(" ")}": see safekit --help`);
    const isScript = ports.environment["MIRRORFARM_SCRIPT"] !== undefined;
    const call = new Invocation(
      ports,
      parse(verb, args.slice(verb.name.split(" ").length), isScript),
    );
    return await (hosts === undefined ? verb.run(call) : distribute(verb, call, hosts));
  });
}

async function reportErrors(
  ports: SafekitPorts,
  run: () => number | Promise<number>,
): Promise<number> {
  try {
    return await run();
  } catch (cause) {
    const error =
      cause instanceof CliError ? cause : new CliError(EXIT.failed, describeError(cause));
    ports.err(`safekit: ${error.message}${error.remedy === "" ? "" : ` (${error.remedy})`}\n`);
    return error.status;
  }
}

/** Not `parseArgs`: SafeKit has long options with one dash, and messages that begin with dashes. */
function parse(verb: Verb, args: string[], isScript: boolean): Arguments {
  const known = verb.parsing === "raw" ? [] : ["m:", "i:", ...(verb.options ?? [])];
  const invalidUsage = (problem: string) =>
    usageError(`${problem}; usage: safekit ${synopsis(verb)}`);
  const words: string[] = [];
  const options = new Map<string, string>();
  for (let arg = args.shift(); arg !== undefined; arg = args.shift()) {
    const [, written = "", attached] = /^--?(\w+)(?:=(.*))?$/s.exec(arg) ?? [];
    const name = written.replace(/^(module|identity|resource|value|quiet)$/, (long) =>
      long.charAt(0),
    );
    if (known.includes(name)) options.set(name, "");
    else if (known.includes(`${name}:`)) {
      const value = attached ?? args.shift();
      if (value === undefined) throw invalidUsage(`${arg} needs a value`);
      options.set(name, value);
    } else if (!arg.startsWith("-") || verb.parsing !== undefined) words.push(arg);
    else if (known.includes(`${arg.charAt(1)}:`)) options.set(arg.charAt(1), arg.slice(2));
    else if (/^-[lnq]+$/.test(arg)) options.set(arg.includes("q") ? "q" : name, "");
    else throw invalidUsage(`unknown option ${arg}`);
  }
  // Scripts may append free text. From an operator, an extra word is probably a module name.
  const mayComment = isScript || options.has("i");
  if ((verb.words ?? (mayComment ? ANY_WORDS : /^$/)).test(words.join(" ")))
    return { words, options };
  throw invalidUsage(
    words.length === 0 ? "missing argument" : `invalid argument "${words.join(" ")}"`,
  );
}

/** `-H`: runs the verb on each node in turn, and returns the first exit code that is not 0. */
async function distribute(verb: Verb, call: Invocation, list: string): Promise<number> {
  if (list === "*" && verb.everywhere !== undefined) return await verb.everywhere(call);
  const { nodeId } = await call.status();
  if (list === nodeId) return await verb.run(call);
  const { remote } = verb;
  if (remote === undefined)
    throw usageError(`${verb.name} does not support -H: run it on each node`);
  const hosts = await resolveHosts(call, list);
  let exitCode = 0;
  for (const host of hosts) {
    if (hosts.length > 1) call.print([`---------------- Server=${host} ----------------`]);
    const code = await reportErrors(call.ports, () =>
      host === nodeId ? verb.run(call) : remote(new Invocation(call.ports, call, host), host),
    );
    exitCode ||= code;
  }
  return exitCode;
}

/** A list has node names, addresses or URLs, after an optional `[http:9010]`. */
async function resolveHosts(call: Invocation, list: string): Promise<string[]> {
  const { nodes, modules } = await call.snapshot();
  const names = nodes.map(({ id }) => id);
  const module = modules.find(({ id }) => id === call.namedModule);
  return list
    .replace(/^\[https?(:\d+)?\],/, "")
    .split(",")
    .flatMap((entry) => {
      if (entry === "*") return module?.nodes.map(({ nodeId }) => nodeId) ?? names;
      const host = (URL.parse(entry)?.hostname || entry).trim().replace(/^\[|\]$/g, "");
      const node = nodes.find(({ id, addresses }) =>
        [id, ...Object.values(addresses)].includes(host),
      );
      if (node === undefined)
        throw usageError(`unknown node "${entry}": use ${names.join(", ")} or "*"`);
      return node.id;
    });
}

function help(): string {
  const groups = Object.entries(VERB_GROUPS).map(([title, verbs]) =>
    [`${title}:`, ...verbs.map((verb) => `  ${synopsis(verb)}`)].join("\n"),
  );
  return `Usage: safekit [-H "*"|NODE,...] COMMAND [-m MODULE] [-i IDENTITY]\n\n${groups.join("\n\n")}\n`;
}
