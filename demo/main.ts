/**
 * The playground (`npm start`). Starts the cluster, prints the page's URL and each state change,
 * and accepts the same commands as the page's buttons.
 */
import { spawn } from "node:child_process";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { alertRangesProblem } from "../functions/operations/alerts/address-guard.ts";
import { chooseModule, type PlaygroundModule } from "./applications.ts";
import { CLOUDS, type CloudName } from "./clouds.ts";
import { whyNoPlayground } from "./fuse-check.ts";
import { claimFolder, defaultFolder, removeFolder } from "./own-folder.ts";
import { servePage } from "./page-server.ts";
import { Playground } from "./playground.ts";
import { countText, type Shown, Supervisor } from "./supervisor.ts";
import { typedCommand } from "./typed-command.ts";

const ROOT = join(import.meta.dirname, "..");
const IS_PACKAGED = import.meta.filename.endsWith(".js");
const USAGE = IS_PACKAGED ? "mirrorfarm demo [OPTIONS]" : "npm start [-- OPTIONS]";
const HELP = `${USAGE.padEnd(30)}run a local two-node cluster and inject faults

  --module NAME|FILE.safe     module to run: shop (default, a small web shop), postgresql (needs
                              root) or a module file. Both nodes share this machine, so the file
                              must use %FARM_DATA% in paths and %FARM_ADDRESS% as its address
  --module-port N             port that a module file's application listens on (default: the port
                              of its first tcp checker, or 8080)
  --cloud aws|azure|gcp       move the virtual IP through an emulated cloud API
  --customers N               number of concurrent clients (default 4)
  --port N                    playground page port (default 8300)
  --service-port N            service port (default 8380)
  --control-port N            console port (default 8381)
                              (port 0 selects any free port)
  --network N                 use 127.0.N.11 and 127.0.N.12 for the nodes (default 0)
  --alert-allow CIDR          let alert channels reach this private range, besides the loopback
                              (repeatable)
  --folder DIR                directory for data and logs (default .playground)
  --keep                      keep the directory on exit
  --watch                     restart when a source file changes
  --json                      print JSON lines: the URLs, then each state change

Commands while running: kill node1, restart node1, cut (the link), restore (the link),
switch, stop control, start control, status, quit`;

const print = (text: string): void => {
  process.stdout.write(`${text}\n`);
};

function statusLine(shown: Shown): string {
  const nodes = shown.nodes.map((node) => `${node.name} ${node.shape} ${node.word}`).join("   ");
  const { load, answer: response, address } = shown;
  const connectionText = response === null ? "" : `   ${address}: ${response.text}`;
  const loadText = load === null ? connectionText : `   ${countText(load)}   ${load.text}`;
  const cloud = shown.cloud === null ? "" : `\n  ${shown.cloud.title}: ${shown.cloud.text}`;
  return `${nodes}${loadText}\n  ${shown.why}${cloud}`;
}

const isCloud = (name: string): name is CloudName => Object.hasOwn(CLOUDS, name);

/** Parses an integer option, or exits with an error. */
function numberOf(name: string, text: string, max: number): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && value <= max) return value;
  return exitWithError(`invalid --${name} "${text}": expected an integer from 0 to ${max}`);
}

function exitWithError(text: string): never {
  process.stderr.write(`${text}\n`);
  process.exit(1);
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      module: { type: "string", default: "shop" },
      "module-port": { type: "string" },
      cloud: { type: "string" },
      network: { type: "string", default: "0" },
      customers: { type: "string", default: "4" },
      port: { type: "string", default: "8300" },
      "service-port": { type: "string", default: "8380" },
      "control-port": { type: "string", default: "8381" },
      "alert-allow": { type: "string", multiple: true, default: [] },
      folder: { type: "string" },
      keep: { type: "boolean", default: false },
      watch: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) return print(HELP);
  if (values.watch) return watch();
  const fuseProblem = whyNoPlayground(!IS_PACKAGED);
  if (fuseProblem !== null) exitWithError(fuseProblem);
  const port = (name: "port" | "service-port" | "control-port") =>
    numberOf(name, values[name], 65_534);
  const modulePort = values["module-port"];
  const module = await chooseModule(values.module, {
    port: modulePort === undefined ? null : numberOf("module-port", modulePort, 65_534),
    // npm runs scripts in the project root, and passes the caller's directory in INIT_CWD.
    from: process.env["INIT_CWD"] ?? process.cwd(),
  });
  if (typeof module === "string") exitWithError(module);
  const { cloud } = values;
  if (cloud !== undefined && !isCloud(cloud)) {
    exitWithError(`invalid --cloud "${cloud}": expected one of ${Object.keys(CLOUDS).join(", ")}`);
  }
  const rangeProblem = alertRangesProblem(values["alert-allow"]);
  if (rangeProblem !== null) exitWithError(rangeProblem);
  const options = {
    alertAllow: values["alert-allow"],
    cloud: cloud ?? null,
    customers: numberOf("customers", values.customers, 1000),
    network: numberOf("network", values.network, 254),
    servicePort: port("service-port"),
    farmPort: module.hasFarm ? farmPortOf(port("service-port")) : null,
    controlPort: port("control-port"),
  };
  const pagePort = port("port");
  const folder = resolve(values.folder ?? defaultFolder(IS_PACKAGED ? process.cwd() : ROOT));
  const problem = module.whyNotRunnable(folder);
  if (problem !== null) exitWithError(`${module.name} cannot run here: ${problem}`);
  const folderProblem = claimFolder(folder);
  if (folderProblem !== null) exitWithError(folderProblem);
  const isQuiet = values.json;
  if (!isQuiet) for (const note of module.notes) print(`note: ${note}`);
  const playground = new Playground({
    ...options,
    folder,
    module,
    log: isQuiet ? () => undefined : print,
  });
  await run(playground, module, { ...values, folder, pagePort });
}

/** The farm balancer's port, relative to the service port. */
const FARM_PORT_OFFSET = 10;
const farmPortOf = (servicePort: number): number =>
  servicePort === 0 ? 0 : Math.min(65_535, servicePort + FARM_PORT_OFFSET);

/** Node's watch mode restarts the playground when a source file changes. */
function watch(): void {
  if (IS_PACKAGED) exitWithError("--watch needs the sources: run npm run dev in a checkout");
  const folders = ["model", "functions", "node-agent", "demo"];
  const others = process.argv.slice(2).filter((argument) => argument !== "--watch");
  const child = spawn(
    process.execPath,
    [
      ...folders.map((folder) => `--watch-path=${join(ROOT, folder)}`),
      ...[join(import.meta.dirname, "main.ts"), ...others],
    ],
    { stdio: "inherit" },
  );
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => child.kill(signal));
  child.on("exit", (code) => process.exit(code ?? 0));
}

/** Longer than the limits of the steps of `Playground.stop` together. */
const SHUTDOWN_MS_MAX = 180_000;

type Values = {
  readonly pagePort: number;
  readonly folder: string;
  readonly keep: boolean;
  readonly json: boolean;
};

async function run(
  playground: Playground,
  module: PlaygroundModule,
  values: Values,
): Promise<void> {
  const { json, folder, keep } = values;
  const supervisor = new Supervisor(playground, module, (lines) => {
    if (!json) print(`\n${lines.join("\n  ")}\n`);
  });
  let isEnding = false;
  const end = async (code: number) => {
    if (isEnding) return;
    isEnding = true;
    if (!json) print("\nshutting down …");
    const giveUp = (reason: string): never =>
      exitWithError(`shutdown incomplete, ${folder} was not removed: ${reason}`);
    setTimeout(() => giveUp(`timed out after ${SHUTDOWN_MS_MAX / 1000} s`), SHUTDOWN_MS_MAX);
    try {
      supervisor.close();
      await playground.stop();
      if (!keep) removeFolder(folder);
    } catch (error) {
      giveUp(error instanceof Error ? error.message : String(error));
    }
    process.exit(code);
  };
  const fail = (error: unknown) => {
    if (!isEnding) process.stderr.write(`${error instanceof Error ? error.message : error}\n`);
    return end(1);
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => void end(0));
  }
  // Clean up even if the supervisor crashes.
  process.on("uncaughtException", (error) => void fail(error));
  try {
    // Start the page first, so that a port conflict fails before anything else runs.
    const page = await servePage(supervisor, values.pagePort);
    if (!json) print(`Open  ${page.url}   (the page updates as the cluster starts)\n`);
    await playground.start();
    if (isEnding) return;
    if (json) print(JSON.stringify({ url: page.url }));
    else {
      const { farmUrl } = playground;
      const farm =
        farmUrl === null ? "" : `      web front end (a farm on both nodes): ${farmUrl}\n`;
      const service = `      service: ${supervisor.shown().address}\n`;
      print(`\nOpen  ${page.url}\n${service}${farm}`);
    }
  } catch (error) {
    return await fail(error);
  }
  if (!json)
    print(
      "Commands: kill node1, restart node1, cut or restore (the link), switch, stop control, status, quit\n",
    );
  showChanges(supervisor, json);
  readCommands(playground, supervisor, () => void end(0));
}

/** Prints a status line, or the full state as JSON, whenever the state changes. */
function showChanges(supervisor: Supervisor, asJson: boolean): void {
  let last = "";
  const timer = setInterval(() => {
    if (supervisor.isClosed) return clearInterval(timer);
    const shown = supervisor.shown();
    const key = JSON.stringify([
      shown.nodes,
      shown.why,
      shown.link,
      shown.control.isUp,
      shown.cloud,
    ]);
    if (key === last) return;
    last = key;
    print(asJson ? JSON.stringify(shown) : statusLine(shown));
  }, 250);
}

function readCommands(playground: Playground, supervisor: Supervisor, quit: () => void): void {
  const lines = createInterface({ input: process.stdin });
  lines.on("line", (text) => {
    if (text.trim() === "") return;
    if (["quit", "exit", "q"].includes(text.trim())) return quit();
    if (text.trim() === "status") return print(statusLine(supervisor.shown()));
    const command = typedCommand(text, playground);
    if (command === null) return print(HELP);
    if ("answer" in command) return print(command.answer);
    void supervisor.act(command.action).then(print, (error: unknown) => print(String(error)));
  });
}

await main().catch((error) =>
  exitWithError(error instanceof Error ? error.message : String(error)),
);
