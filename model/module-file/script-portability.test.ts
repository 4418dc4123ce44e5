import { Buffer } from "node:buffer";
import { expect, test } from "vitest";
import { formatModuleError, loadModule } from "./load-module.ts";
import { writeModuleArchive } from "./write-module-archive.ts";

async function warningsOf(line: string): Promise<readonly string[]> {
  const files = Object.entries({
    "conf/userconfig.xml":
      '<safe><!-- /opt/safekit --><service mode="light"><user/></service></safe>',
    "conf/app.ini": "colour=blue\n",
    "conf/db.ini": "password=correct-horse\n",
    "bin/start_both": `#!/bin/sh\n${line}\n`,
  }).map(([path, text]) => ({ path, mode: 0o644 as const, bytes: Buffer.from(text) }));
  const loaded = await loadModule(await writeModuleArchive(files));
  if (!loaded.ok) throw new Error(formatModuleError(loaded.error));
  return loaded.value.warnings.map(({ file, line, message }) => `${file}:${line}: ${message}`);
}

test.each([
  ["/opt/safekit/safekit printi up", "/opt/safekit does not exist"],
  ["echo 1 > /var/safekit/pid", "/var/safekit does not exist"],
  ['"$SAFE"/private/bin/nfsadmin', 'SafeKit\'s program "nfsadmin"'],
  ["$SAFEBIN/killit app", 'SafeKit\'s program "killit"'],
  ["$SAFE/web/bin/curl", "$SAFE/web does not exist"],
  [". $SAFE/private/conf/env", "$SAFE/private/conf does not exist"],
  ["cd $SAFEWEBCONF", "$SAFEWEBCONF is not set"],
  ["$SAFE/safekit module  getports -m app", "safekit module getports is not supported"],
  ["$SAFEBIN/gencron add root job", "safekit gencron is not supported"],
  ['safekit -H "*" state', "safekit -H needs credentials"],
  ["systemctl restart safeadmin", "the service safeadmin"],
  ['su app -c "$SAFE/safekit printi up"', "only root can use safekit"],
  ["runuser -u app -- app --pid $SAFEUSERVAR/pid", "only root can use $SAFEUSERVAR"],
  ["su - $(cat /etc/owner) -c $SAFEUSERBIN/launch", "a user that a command prints"],
  ["sudo -u app app $SAFEUSERCONF/db.ini", "only root can read conf/db.ini"],
])("warns of %s", async (line, warning) => {
  expect(await warningsOf(line)).toEqual([expect.stringContaining(`bin/start_both:2: ${warning}`)]);
});

test.each([
  "true # was /opt/safekit/safekit webserver",
  "$SAFE/private/bin/boundcmd 60 $SAFE/modules/app/bin/launch",
  'su app -c "app $SAFEUSERCONF/app.ini" > $SAFEUSERVAR/log || $SAFE/safekit printe failed',
  "app $SAFEUSERCONF/db.ini",
  "SAFELOG=/tmp/log; echo > $SAFELOG",
])("accepts %s", async (line) => {
  expect(await warningsOf(line)).toEqual([]);
});
