/** Follows values with special characters from `--set` into the files that the templates write. */
import { existsSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { loadModule } from "#model/module-file/load-module.ts";
import { applyValues } from "#model/module-file/module-parameters.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { findTemplate, templateFiles } from "../command/module/module-templates.ts";
import { orFail } from "../command/module/module-values.ts";
import { CAN_BECOME_POSTGRES, POSTGRESQL_PROGRAMS, scriptSandbox } from "./setup/script-sandbox.ts";

type Texts = Record<string, string>;

const VALUES = [
  ` it's  a" #b `,
  "a\\nb\\\\c\\c\\",
  `$HOME$$\${x}$(id)\`id\``,
  "50%h+%%&b|<c>&amp;*?[a-z],d",
  "é日本\u2028😀",
];

/** The scripts' variables after an installation, and an update that inherits its values. */
async function variablesOf(template: string, values: Texts): Promise<Texts> {
  const archive = await writeModuleArchive(templateFiles(findTemplate(template)));
  const given = new Map(Object.entries(values));
  const first = orFail(await applyValues(archive, { moduleId: "app", given }));
  const second = await applyValues(archive, { moduleId: "app", installed: async () => first });
  const loaded = await loadModule(orFail(second));
  if (!loaded.ok) throw new Error(JSON.stringify(loaded.error));
  const vars = loaded.value.config.user?.vars ?? [];
  return Object.fromEntries(vars.map(({ name, value }) => [name, value]));
}

/** The arguments of the unit's program, as systemd parses them. */
async function argumentsOf(template: string, values: Texts): Promise<string[]> {
  const { stdout, stderr } = scriptSandbox().run(
    `program podman :; program sync :; hook ${template} prepare
    SYSTEMD_LOG_LEVEL=debug SYSTEMD_UNIT_PATH=$ROOT/usr/local/lib/systemd/system \\
      systemd-analyze verify --man=no $SERVICES.service 2> /dev/null | grep -aA1 'ExecStart:' | sed -n 's/.*Command Line: //p' > line
    eval "set -- $(cat line)"; printf '%s\\0' "$@"`,
    await variablesOf(template, values),
  );
  expect(stderr).toBe("");
  // systemd substitutes variables only when it starts the program.
  return stdout
    .replace(/\$(\$)|\$\{\w+\}/gu, "$1")
    .split("\0")
    .slice(0, -1);
}

const hasSystemd = existsSync("/usr/bin/systemd-analyze");

describe.each(VALUES)("the value %j arrives unchanged", (value) => {
  const word = `'${value.replaceAll("'", String.raw`'\''`)}'`;
  const data = `/srv/${value}`;

  test.runIf(hasSystemd)("in a container's unit (needs systemd)", async () => {
    const values = { image: value, data, mount: data, options: `-e A=${word}`, command: word };
    const expected = [`${data}:${data}`, "-e", `A=${value}`, value, value];
    expect((await argumentsOf("podman", values)).slice(-5)).toEqual(expected);
  });

  test.runIf(hasSystemd)("in a virtual machine's unit (needs systemd)", async () => {
    const args = await argumentsOf("qemu", { data, options: `-append ${word}` });
    expect(args.at(-5)).toContain(`file=${data.replaceAll(",", ",,")}/disk.qcow2,`);
    expect(args.at(-1)).toBe(value);
  });

  test("in a check command", async () => {
    const values = { services: "app", ports: "80", check_command: `printf %s ${word}; false` };
    const script = "SAFEUSERBIN=$ROOT sh modules/units.sh startcheck";
    const { stderr } = scriptSandbox().run(script, await variablesOf("farm", values));
    expect(stderr).toBe(`${value}\n`);
  });

  test("in the comparison with the directories of Redis and MariaDB", async () => {
    const { run } = scriptSandbox();
    const redis = run(`printf %s "$TEXT" > conf; CONFIG=$ROOT/conf hook redis check_node`, {
      ...(await variablesOf("redis", { data, client: "true" })),
      TEXT: `dir ${JSON.stringify(data)}\nappendonly yes\nappendfsync always\n`,
    });
    const mariadb = run(
      `program my_print_defaults 'printf "%s\\n" "--datadir=$DATA"'; hook mariadb check_node`,
      await variablesOf("mariadb", { data }),
    );
    for (const result of [redis, mariadb]) expect(result).toMatchObject({ status: 0, stderr: "" });
  });

  test.runIf(CAN_BECOME_POSTGRES)("in PostgreSQL's files (needs root and PostgreSQL)", async () => {
    const { root, run } = scriptSandbox();
    const listen = value.replace(/[ "]/gu, "");
    const programs = POSTGRESQL_PROGRAMS ?? "";
    const values = { data: root + data, listen, programs, debian_layout: "off" };
    const { stdout, stderr } = run(
      `install -d -o postgres "$DATA"; touch "$DATA/postgresql.conf" "$DATA/postgresql.auto.conf"
      hook postgresql 'write_certificate; before_start; before_start; setting listen_addresses'
      cat "$DATA/server.pem"`,
      {
        ...(await variablesOf("postgresql", values)),
        UNIT_ENVIRONMENT: `A=1 "PGDATA=${values.data.replace(/["\\`$]/gu, "\\$&")}"`,
        DATA_SERVER_PEM: `${value}\n${value}`,
      },
    );
    expect(stdout + stderr).toBe(`localhost,${listen}\n${value}\n${value}\n`);
  });
});

test.runIf(hasSystemd)("quotes group the words of a command (needs systemd)", async () => {
  const command = String.raw`a\b$c%d  "say \"it's\"" '' ; it\'s`;
  const expected = [String.raw`a\b$c%d`, `say "it's"`, "", ";", "it's"];
  expect((await argumentsOf("podman", { image: "i", command })).slice(-5)).toEqual(expected);
});

test("a Windows service keeps its name", async () => {
  const services = "MSSQL$A & 5% 'é'";
  expect(await variablesOf("windows-farm", { services, ports: "80" })).toEqual({
    SERVICES: services,
  });
});

test.each<[string, Texts, string]>([
  ["podman", { image: "i", options: "-e A=it's" }, "parameter options has an unmatched quote"],
  ["podman", { image: "i", command: 'say "' }, "parameter command has an unmatched quote"],
  ["podman", { image: "i", data: "/srv/a:b" }, "parameter data cannot contain a colon"],
  ["podman", { image: "i", options: "a\nUser=b" }, "has a control character"],
  ["podman", { image: "i", options: "a%bc%d" }, "%bc% is not an earlier parameter"],
  ["qemu", { name: "a:b" }, "parameter name cannot contain a colon"],
  ["postgresql", { listen: "a b" }, "parameter listen is not a list of addresses"],
])("%s refuses %j at installation", async (template, values, message) => {
  const { run } = scriptSandbox();
  const check = (variables: Texts) => run(`hook ${template} check_node`, variables).stderr;
  expect(await variablesOf(template, values).then(check, String)).toContain(message);
});
