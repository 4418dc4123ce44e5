/** `mirrorfarm server`: the self-hosted control plane. */
// First, because it compiles only the schemas that are created later.
import "zod/compile";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { SERVER_CONTEXT_FILE } from "#model/contract/local-server.ts";
import { backUp, isInUse, restore } from "./hosts/server/backup.ts";
import { installService } from "./hosts/server/install-service.ts";
import {
  type Flags,
  HELP,
  readArguments,
  serveOptionsOf,
  stateFolderOf,
} from "./hosts/server/options.ts";
import { type Served, serve } from "./hosts/server/serve.ts";
import { writePrivateFile } from "./hosts/server/state-folder.ts";

/** A forced exit after this timeout is safe, because every write is already durable. */
const STOP_MS_MAX = 2_000;

async function main(): Promise<void> {
  const { values: flags, positionals } = readArguments();
  const [command, file = ""] = positionals;
  const print = (text: string, json: object) =>
    console.log(flags.json ? JSON.stringify(json) : text);
  if (flags.help) return console.log(HELP);
  if (command === undefined) return await runServer(flags);
  if (command === "install" && positionals.length === 1) {
    process.stdout.write(await installService(flags));
  } else if (command === "backup" && positionals.length === 2) {
    backUp(stateFolderOf(flags), file);
    print(`backup written to ${file}; keep it private, it contains the CA key`, { file });
  } else if (command === "restore" && positionals.length === 2) {
    const previousState = restore(stateFolderOf(flags), file, flags.force ?? false);
    const kept = previousState === null ? "" : `; the previous state is in ${previousState}`;
    print(`restored ${file}${kept}`, { file, previousState });
  } else {
    throw new Error(
      `invalid command "${positionals.join(" ")}": use install, backup FILE, restore FILE or --help`,
    );
  }
}

/** A second server would move addresses too, and redirect this machine's CLI to itself. */
async function requireUnused(stateFolder: string): Promise<void> {
  // The previous server may still be stopping.
  const deadlineMs = performance.now() + 2 * STOP_MS_MAX;
  while (isInUse(stateFolder)) {
    if (performance.now() > deadlineMs) {
      throw new Error(
        `another server is using ${stateFolder}: stop it (systemctl stop mirrorfarm-server), or choose another --state`,
      );
    }
    await sleep(100);
  }
}

async function runServer(flags: Flags): Promise<void> {
  const options = serveOptionsOf(flags);
  await requireUnused(options.stateFolder);
  // By default V8 lets the heap grow to four times its live size, and long polls fill it steadily.
  setFlagsFromString("--heap-growing-percent=30");
  // The young generation would grow to 128 MiB.
  setFlagsFromString("--semi-space-growth-factor=1");
  const served = await serve(options);
  // Install the handler first, because a parent process may send a signal as soon as it reads the
  // banner.
  stopOnSignal(served);
  const banner = flags.json ? asJson(served) : asText(served);
  writePrivateFile(
    join(stateFolderOf(flags), SERVER_CONTEXT_FILE),
    JSON.stringify({ ...served.localContext, banner }),
  );
  process.stdout.write(banner);
}

function asJson({ close, caCertificate, localContext, ...fields }: Served): string {
  return `${JSON.stringify(fields)}\n`;
}

const asText = ({ apiUrl, welcomeUrl, agentUrl, secretFile, caFingerprint }: Served): string =>
  [
    ...(welcomeUrl === null
      ? [`Control plane running at ${apiUrl}`]
      : [
          "Control plane running. Open this URL within 24 hours to create the first admin:",
          `  ${welcomeUrl}`,
        ]),
    `Agent endpoint ${agentUrl}`,
    `Secret file    ${secretFile} (admin access for the CLI on this machine)`,
    `CA fingerprint ${caFingerprint}`,
    "",
  ].join("\n");

function stopOnSignal(served: Served): void {
  let isStopping = false;
  const stop = () => {
    if (isStopping) return;
    isStopping = true;
    setTimeout(() => process.exit(0), STOP_MS_MAX).unref();
    served.close().then(
      () => process.exit(0),
      (error) => {
        process.stderr.write(`${String(error)}\n`);
        process.exit(1);
      },
    );
  };
  process.once("SIGTERM", stop);
  process.once("SIGINT", stop);
}

main().catch((error) => {
  const text = error instanceof Error ? error.message : String(error);
  // Replaces the advice of Node's argument parser, which is to make the option a positional argument.
  process.stderr.write(`${text.replace(/\. To specify .*/s, ": see mirrorfarm server --help")}\n`);
  process.exit(2);
});
