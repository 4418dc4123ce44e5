/** Finds a ready module's application on this node, as values for the template. Changes nothing. */
import { existsSync } from "node:fs";
import { glob } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import {
  type DiscoverableTemplate,
  INSTALLATIONS_MAX,
  type Installation,
} from "#model/contract/protect/installations.ts";
import { ProgramTimeout, programOutput } from "../../platform/exec-file.ts";
import { readRegularFile } from "../../platform/safe-path.ts";
import { itemsOf, showUnits } from "../../platform/systemd/unit-properties.ts";

export type InspectedMachine = {
  readonly root: string;
  readonly show: typeof showUnits;
  /** Returns the standard output. Rejects if the command fails. */
  run(command: string, args: readonly string[]): Promise<string>;
};

type Unit = {
  readonly name: string;
  readonly isRunning: boolean;
  readonly argv: readonly string[];
  readonly environment: string;
  readonly user: string | undefined;
};

type Application = {
  /** Unit names, and patterns, which match only the units that systemd has loaded. */
  units(machine: InspectedMachine): Promise<string[]>;
  /** Null if the unit does not run the application's server. */
  inspect(machine: InspectedMachine, unit: Unit): Promise<Installation["values"] | null>;
};

const CONFIG_BYTES_MAX = 16 * 1024 * 1024;
const AS_POSTGRES = ["--reuid=postgres", "--regid=postgres", "--init-groups"];

const LOCAL_MACHINE: InspectedMachine = {
  root: "/",
  show: showUnits,
  run: (command, args) => programOutput(command, args, { cwd: "/" }),
};

const APPLICATIONS: Record<DiscoverableTemplate, Application> = {
  postgresql: {
    units: postgresqlUnits,
    inspect: inspectPostgresql,
  },
  mariadb: {
    units: async () => ["mariadb"],
    inspect: inspectMariadb,
  },
  redis: {
    units: async () =>
      ["redis", "redis6", "valkey"].flatMap((name) => [name, `${name}-server`, `${name}*`]),
    inspect: inspectRedis,
  },
  apache: {
    units: async () => ["apache2", "httpd"],
    inspect: async () => ({}),
  },
};

export async function findInstallations(
  template: DiscoverableTemplate,
  machine: InspectedMachine = LOCAL_MACHINE,
): Promise<Installation[]> {
  const { units, inspect } = APPLICATIONS[template];
  const found: Installation[] = [];
  for (const unit of await loadedUnits(machine, await units(machine))) {
    const values = await inspect(machine, unit);
    if (values === null) continue;
    found.push({ isRunning: unit.isRunning, values: { service: unit.name, ...values } });
  }
  return found;
}

/** The units that exist, each once and by its own name instead of an alias. */
async function loadedUnits(machine: InspectedMachine, names: readonly string[]): Promise<Unit[]> {
  const properties = ["Id", "LoadState", "ActiveState", "ExecStart", "Environment", "User"];
  const services = names.map((name) => `${name}.service`);
  const units = new Map<string, Unit>();
  for (const settings of await machine.show(services, properties)) {
    const value = (property: string): string => settings(property)[0] ?? "";
    if (value("LoadState") !== "loaded") continue;
    const name = basename(value("Id"), ".service");
    units.set(name, {
      name,
      isRunning: ["active", "activating", "reloading"].includes(value("ActiveState")),
      argv: /argv\[\]=(.*?) ;/u.exec(value("ExecStart"))?.[1]?.split(" ") ?? [],
      environment: value("Environment"),
      user: settings("User")[0],
    });
  }
  return [...units.values()].slice(0, INSTALLATIONS_MAX);
}

const lastMatch = (text: string, pattern: RegExp): string | undefined =>
  [...text.matchAll(pattern)].at(-1)?.[1];

const variableOf = (environment: string, name: string): string | undefined =>
  itemsOf([environment])
    .find((assignment) => assignment.startsWith(`${name}=`))
    ?.slice(name.length + 1) || undefined;

async function postgresqlUnits({ root }: InspectedMachine): Promise<string[]> {
  const list = async (folder: string, pattern: string): Promise<string[]> => {
    const paths: string[] = [];
    for await (const path of glob(pattern, { cwd: join(root, folder) })) paths.push(path);
    return paths.sort();
  };
  const debian = await list("etc/postgresql", "*/*/postgresql.conf");
  const pgdg = await list("usr", "pgsql-*");
  return [
    ...debian.map((path) => `postgresql@${dirname(path).replace("/", "-")}`),
    ...pgdg.map((folder) => folder.replace("pgsql", "postgresql")),
    "postgresql",
    "postgresql*",
  ];
}

/** Debian's units are named after their cluster. The units of the RPM packages set PGDATA. */
async function inspectPostgresql(
  machine: InspectedMachine,
  { name, argv: [program = ""], environment }: Unit,
): Promise<Installation["values"] | null> {
  const pgdata = variableOf(environment, "PGDATA");
  const [, major, instance = ""] = /^postgresql@(\d+)-(.+)$/u.exec(name) ?? [];
  const isDebian = pgdata === undefined;
  if (isDebian && major === undefined) return null;
  const programs = isDebian ? `/usr/lib/postgresql/${major}/bin` : dirname(program);
  const configuration = pgdata ?? `/etc/postgresql/${major}/${instance}`;
  const defaultPort = /\bPGPORT=(\d+)/u.exec(environment)?.[1] ?? "5432";
  const env = ["env", `PGPORT=${defaultPort}`];
  const postgres = (...args: string[]): Promise<string | null> =>
    machine.run("setpriv", [...AS_POSTGRES, ...env, `${programs}/postgres`, ...args]).then(
      (output) => output.trim(),
      (error: unknown) => (error instanceof ProgramTimeout ? Promise.reject(error) : null),
    );
  const version = (await postgres("--version"))?.match(/\d+/u)?.[0];
  const data = (await postgres("-D", configuration, "-C", "data_directory")) ?? pgdata;
  if (version === undefined || data === undefined) return null;
  return {
    version,
    ...(isDebian ? { instance } : { debian_layout: "off" }),
    programs,
    data: resolve("/", data),
    // Before initdb there is no configuration to read.
    port: (await postgres("-D", configuration, "-C", "port")) ?? defaultPort,
  };
}

/** An option file can include any file, so root does not read it. */
async function inspectMariadb(
  machine: InspectedMachine,
  { user = "mysql" }: Unit,
): Promise<Installation["values"]> {
  const group = (await machine.run("id", ["-g", "--", user])).trim();
  const asUser = [`--reuid=${user}`, `--regid=${group}`, "--init-groups"];
  const options = await machine.run("setpriv", [...asUser, "my_print_defaults", "--mysqld"]);
  const data = resolve("/", lastMatch(options, /^--datadir=(.+)$/gmu) ?? "/var/lib/mysql");
  // The RPM packages have no /etc/mysql.
  const isRpm = existsSync(join(machine.root, "etc/my.cnf.d"));
  const paths = { data, ...(isRpm ? { config: "/etc/my.cnf,/etc/my.cnf.d" } : {}) };
  if (/^--skip[-_]networking(?:=(?:1|on|true))?$/imu.test(options)) return paths;
  return { ...paths, port: lastMatch(options, /^--port=(\d+)$/gmu) ?? "3306" };
}

async function inspectRedis(
  { root }: InspectedMachine,
  { argv: [program = "", config = "", ...options] }: Unit,
): Promise<Installation["values"] | null> {
  if (!program.endsWith("-server") || options.includes("--sentinel")) return null;
  const text = await readRegularFile(join(root, config), CONFIG_BYTES_MAX).then(String, () => null);
  if (text === null) return null;
  const setting = (name: string): string | undefined =>
    lastMatch(text.replace(/["']/gu, ""), new RegExp(`^[ \\t]*${name}[ \\t]+(.*\\S)`, "gimu"));
  const data = setting("dir");
  return {
    config,
    ...(data?.startsWith("/") ? { data: resolve(data) } : {}),
    port: setting("port") ?? "6379",
    client: basename(program).replace(/server$/u, "cli"),
  };
}
