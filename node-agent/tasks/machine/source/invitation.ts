/** Offers a server the program that connects it to this node, for as long as no job has taken it over. */
import { spawn } from "node:child_process";
import { createHash, hash, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { machine, networkInterfaces } from "node:os";
import { dirname, join, relative } from "node:path";
import { pipeline } from "node:stream/promises";
import { MOVED_UNIT } from "#model/machine/adoption/divide-files.ts";
import { SOURCE_PORT } from "#model/machine/adoption/source-watch.ts";
import { chooseInterface } from "../../../modules/vip/choose-interface.ts";
import { ownMappings } from "../../../platform/proc/process-files.ts";
import { type Pairing, publicIdOf } from "./pairing.ts";
import type { Source } from "./source.ts";
import { SourceListener } from "./source-listener.ts";

const ROOT = join(import.meta.dirname, "../../../..");
const MAIN = relative(ROOT, join(import.meta.dirname, "../../../cli/source-main.ts"));
/** The server gets this node's own files, so both run the same release. */
const PROGRAM = [
  ...["libexec/node", "package.json", "node_modules", MAIN],
  ...["node-agent/tasks/adoption", "node-agent/tasks/machine/source"],
];
/** Node needs it, and many servers lack it. */
const LIBRARY = "libatomic.so.1";
const IDLE_MS_MAX = 3_600_000;
const TOKEN_BYTES = 24;

function packProgram(): NodeJS.ReadableStream {
  const library = ownMappings().find(({ path }) => path.includes(`/${LIBRARY}`));
  const args = [
    ...["--create", "--sort=name", "--dereference", `--directory=${ROOT}`, ...PROGRAM],
    ...(library ? [`--directory=${dirname(library.path)}`, LIBRARY] : []),
  ];
  const child = spawn("tar", args, { stdio: ["ignore", "pipe", "ignore"] });
  return child.on("error", () => undefined).stdout;
}

function ownAddressNear(address: string, isRouted: boolean): string {
  const view = networkInterfaces();
  if (Object.values(view).some((all) => all?.some((one) => one.address === address)))
    throw new Error(`${address} is this node's own address: use --node instead of --from`);
  const own = view[chooseInterface(address, isRouted, view) ?? ""]?.find(
    ({ family }) => family === "IPv4",
  );
  if (own === undefined)
    throw new Error(`${address} is outside this node's subnets, so no machine here could keep it`);
  return own.address;
}

async function scriptOf(pairing: Pairing, node: string): Promise<string> {
  const sum = createHash("sha256");
  await pipeline(packProgram(), sum);
  const values: Record<string, string> = {
    ...{ address: pairing.address, node, port: `${SOURCE_PORT}`, id: publicIdOf(pairing) },
    ...{ architecture: machine(), sha256: sum.digest("hex"), main: MAIN, movedUnit: MOVED_UNIT },
  };
  return readFileSync(join(import.meta.dirname, "start-source.sh"), "utf8").replace(
    /\{\{(\w+)\}\}/gu,
    (_, name: string) => values[name] ?? "",
  );
}

/** It needs only bash. The token goes through the built-in `echo`, so no process list shows it. */
const commandOf = ({ token }: Pairing, node: string, script: string): string =>
  [
    "f=$(mktemp)",
    `bash -c 'exec 3<>/dev/tcp/${node}/${SOURCE_PORT} && echo script >&3 && cat <&3' >"$f"`,
    `echo "${hash("sha256", script)}  $f" | sha256sum -c --quiet`,
    `echo ${token} | bash "$f"`,
  ].join(" && ");

export class Invitation {
  /** It outlasts a job, so that a server which has been rolled back needs no second line. */
  #pairing: Pairing | null = null;
  #listener: SourceListener | null = null;
  #expiry: NodeJS.Timeout | undefined;

  /** Returns the line for the server. With `isRouted`, the server may be in another subnet. */
  async open(address: string, isRouted = false): Promise<string> {
    const node = ownAddressNear(address, isRouted);
    if (this.#pairing?.address !== address) {
      this.close();
      this.#pairing = { address, token: randomBytes(TOKEN_BYTES).toString("hex") };
    }
    const pairing = this.#pairing;
    const script = await scriptOf(pairing, node);
    if (this.#listener === null) {
      const listener = new SourceListener(pairing, (word: string, socket: Socket) => {
        if (word === "program") void pipeline(packProgram(), socket).catch(() => undefined);
        else socket.end(word === "script" ? script : "");
      });
      await listener.listen();
      this.#listener = listener;
    }
    clearTimeout(this.#expiry);
    this.#expiry = setTimeout(() => this.close(), IDLE_MS_MAX).unref();
    return commandOf(pairing, node, script);
  }

  close(): void {
    this.#listener?.close();
    this.#listener = null;
  }

  /** Null unless that server is connected. */
  find(address: string): Source | null {
    return this.#pairing?.address === address ? (this.#listener?.source ?? null) : null;
  }

  require(address: string): { pairing: Pairing; server: NonNullable<Source["server"]> } {
    const server = this.find(address)?.server;
    if (server === undefined || this.#pairing === null)
      throw new Error(`${address} is not connected: repeat the command, and run its line there`);
    return { pairing: this.#pairing, server };
  }
}
