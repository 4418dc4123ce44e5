import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import * as z from "zod/mini";
import {
  AddressDriverKind,
  AddressSettings,
  TimerProfile,
} from "#model/contract/cluster/configuration.ts";
import { SYSTEM_SERVER_STATE, USER_SERVER_STATE } from "#model/contract/local-server.ts";
import { parseJsonFile } from "#model/module-file/decode-text.ts";
import { alertRangesProblem } from "../../operations/alerts/address-guard.ts";
import { endpointsOf } from "./endpoints.ts";
import { CONSOLE_FOLDER, type FirstCluster, type ServeOptions } from "./serve.ts";
import { readBootId } from "./shared-host.ts";

export const HELP = `usage: mirrorfarm server [options]          run the control plane in the foreground
       mirrorfarm server install [options]  save the options and start the systemd service
       mirrorfarm server backup FILE        write a backup, also while the server runs
       mirrorfarm server restore FILE       restore a backup, with the server stopped

  --url URL                   advertised console URL: HOST (port 7400) or https://HOST[:PORT]
                              (default: listen on 127.0.0.1 only, console without TLS)
  --agent-url URL             advertised agent URL (default: the same host, port 7443)
  --state DIR                 state directory (default: ${SYSTEM_SERVER_STATE} for root,
                              otherwise ~/${USER_SERVER_STATE});
                              install: adopt the stopped control plane in DIR
  --tls-cert FILE             console certificate chain, PEM (default: from the cluster CA)
  --tls-key FILE              its private key
  --no-tls                    serve the console over HTTP on 127.0.0.1, behind a TLS proxy
  --packages DIR              packages that joining nodes download
  --port N                    console port (default: 7400; 0 for any free port)
  --listen HOST:PORT          console listen address
  --agent-listen HOST:PORT    agent listen address
  --name NAME                 another name or address of this machine (repeatable)
  --address-script NAME=PATH  a program for the script address driver (repeatable)
  --proxy-admin URL           admin endpoint for the local-proxy address driver
  --proxy-secret-file FILE    its secret
  --allow-loopback            allow loopback virtual IPs
  --alert-allow CIDR          let alert channels reach this private range (repeatable)
  --force                     restore, install --state: set existing state aside
  --json                      print output as JSON

To create a cluster at startup (see also mirrorfarm cluster create):
  --cluster NAME              cluster name
  --nodes NAME=ADDRESS,...    its nodes
  --address-driver KIND       how virtual IPs move (default: arp)
  --address-settings FILE     the driver's settings, JSON
  --timers PROFILE            fast, default or tolerant`;

export type Flags = ReturnType<typeof readArguments>["values"];
export const readArguments = () =>
  parseArgs({
    allowPositionals: true,
    options: {
      state: { type: "string" },
      url: { type: "string" },
      "agent-url": { type: "string" },
      port: { type: "string" },
      listen: { type: "string" },
      "agent-listen": { type: "string" },
      "tls-cert": { type: "string" },
      "tls-key": { type: "string" },
      packages: { type: "string" },
      cluster: { type: "string" },
      nodes: { type: "string" },
      "address-driver": { type: "string" },
      "address-settings": { type: "string" },
      timers: { type: "string" },
      "proxy-admin": { type: "string" },
      "proxy-secret-file": { type: "string" },
      name: { type: "string", multiple: true },
      "address-script": { type: "string", multiple: true },
      "alert-allow": { type: "string", multiple: true },
      "no-tls": { type: "boolean" },
      "allow-loopback": { type: "boolean" },
      force: { type: "boolean" },
      json: { type: "boolean" },
      help: { type: "boolean", short: "h" },
    },
  });

export const stateFolderOf = ({ state }: Flags): string =>
  state ?? (process.getuid?.() === 0 ? SYSTEM_SERVER_STATE : join(homedir(), USER_SERVER_STATE));

function firstCluster(flags: Flags): FirstCluster | null {
  if (flags.cluster === undefined) return null;
  const nodes = (flags.nodes ?? "")
    .split(",")
    .filter((text) => text !== "")
    .map((text) => {
      const [id = "", address] = text.split("=", 2);
      return { id, addresses: address === undefined ? {} : { default: address } };
    });
  const addressDriver = AddressDriverKind.parse(flags["address-driver"] ?? "arp");
  const timers = TimerProfile.parse(flags.timers ?? "default");
  const settings = { id: flags.cluster, nodes, addressDriver, timers };
  const file = flags["address-settings"];
  return file === undefined ? settings : { ...settings, addressSettings: settingsOf(file) };
}

function settingsOf(file: string): AddressSettings {
  try {
    return AddressSettings.parse(parseJsonFile(readFileSync(file)));
  } catch (cause) {
    throw new Error(`--address-settings ${file}: ${String(cause)}`);
  }
}

function proxyOf(flags: Flags) {
  const { "proxy-admin": adminUrl, "proxy-secret-file": secretFile } = flags;
  if (adminUrl === undefined || secretFile === undefined) return null;
  return { adminUrl, secret: readFileSync(secretFile, "utf8").trim() };
}

function scriptsOf(flags: Flags): ReadonlyMap<string, string> {
  return new Map(
    (flags["address-script"] ?? []).map((text) => {
      const [, name, path] = /^([A-Za-z0-9][A-Za-z0-9_-]{0,62})=(\/.+)$/.exec(text) ?? [];
      if (name !== undefined && path !== undefined) return [name, path] as const;
      throw new Error(`invalid --address-script ${text}: expected NAME=/absolute/path`);
    }),
  );
}

function alertRangesOf({ "alert-allow": ranges = [] }: Flags): readonly string[] {
  const problem = alertRangesProblem(ranges);
  if (problem !== null) throw new Error(problem);
  return ranges;
}

const Package = z.object({ version: z.string() });

export function serveOptionsOf(flags: Flags): ServeOptions {
  const packageFile = join(import.meta.dirname, "../../../package.json");
  return {
    ...endpointsOf(flags),
    stateFolder: stateFolderOf(flags),
    packageFolder: flags.packages,
    consoleFolder: CONSOLE_FOLDER,
    proxy: proxyOf(flags),
    scripts: scriptsOf(flags),
    allowLoopback: flags["allow-loopback"] ?? false,
    alertAllow: alertRangesOf(flags),
    version: Package.parse(JSON.parse(readFileSync(packageFile, "utf8"))).version,
    bootId: readBootId(),
    cluster: firstCluster(flags),
  };
}
