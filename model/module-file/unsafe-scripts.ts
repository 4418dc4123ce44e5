/**
 * Recognizes the scripts of templates before 0.5.0 in which root uses another account's files.
 * It matches the faulty lines, so it also finds edited copies, and accepts repaired ones.
 */
import { CONFIGURATION_PATH, type ModuleFiles } from "./module-files.ts";
import { textOf } from "./module-parameters.ts";

export type UnsafeScript = {
  readonly path: string;
  /** The template that has the corrected script; null if all have it. */
  readonly template: string | null;
  readonly risk: string;
  /** The risk needs a setup that the template's defaults do not have. */
  readonly isConditional: boolean;
};

type Signature = UnsafeScript & { readonly lines: readonly string[] };

const hook = (template: string, risk: string, ...lines: string[]): Signature => ({
  path: "bin/application.sh",
  template,
  risk,
  isConditional: false,
  lines,
});
const conditional = (signature: Signature): Signature => ({ ...signature, isConditional: true });

const WRITES = "the account postgres can make root write to any file";
const TESTS = "root tests the configuration, which is unsafe only if the unit sets User=";
const FOLLOWS =
  "root follows links to the data, which is unsafe only if another account owns a directory on that path";

const SIGNATURES: readonly Signature[] = [
  hook(
    "postgresql",
    WRITES,
    `'$addresses'" >> "$DATA/postgresql.auto.conf"`,
    'chown postgres: "$debian_configuration"',
    'install -d -o postgres -g postgres "$debian_configuration"',
  ),
  { ...hook("postgresql", WRITES, 'trust\\n" >> "$PGDATA/pg_hba.conf"'), path: "bin/start_prim" },
  hook(
    "mariadb",
    "root reads files that the account mysql may control",
    "value=$(my_print_defaults --mysqld",
    'errors=$("$(as_check "$(server)")"',
  ),
  hook(
    "redis",
    "the account of Redis can make root read any file",
    '< "$CONFIG" | sed -n',
    String.raw`{ sed 's/^\s*logfile`,
  ),
  hook(
    "sqlserver",
    "the account mssql can make root read any file",
    "//p' /var/opt/mssql/mssql.conf",
  ),
  conditional(hook("nginx", TESTS, "require_success nginx -t")),
  conditional(hook("apache", TESTS, "require_success apache2ctl -t")),
  conditional(hook("podman", FOLLOWS, '--volume "$DATA:$MOUNT" $OPTIONS')),
  conditional(hook("qemu", FOLLOWS, '-drive "file=$DATA/$DISK,')),
];

/** Every template has this function, but it runs only in a module with a certificate. */
const CERTIFICATE: Signature = {
  path: "bin/units.sh",
  template: null,
  risk: "the application can make root write server.pem to any directory",
  isConditional: false,
  lines: ['--reuid="$(stat -Lc %u "$DATA")"'],
};

/** Returns the most serious finding. */
export function findUnsafeScript(files: ModuleFiles): UnsafeScript | null {
  const hasCertificate = textOf(files, CONFIGURATION_PATH).includes("DATA_SERVER_PEM");
  const found = [...SIGNATURES, ...(hasCertificate ? [CERTIFICATE] : [])].filter(
    ({ path, lines }) =>
      textOf(files, path)
        .split("\n")
        .some((text) => !/^\s*#/u.test(text) && lines.some((line) => text.includes(line))),
  );
  return found.find(({ isConditional }) => !isConditional) ?? found[0] ?? null;
}
