import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { folderForFile } from "../test/setup/temporary-folder.ts";
import { readModuleFile } from "./module-file.ts";
import { TcpMonitor } from "./tcp-monitor.ts";

const folder = folderForFile("module-file-");

const GOOD = `<safe>
  <service mode="mirror">
    <heart timeout="30000"><heartbeat name="default"/></heart>
    <vip><interface_list><interface><real_interface>
      <virtual_addr addr="192.0.2.50" where="one_side_alias"/>
    </real_interface></interface></interface_list></vip>
    <rfs><replicated dir="%FARM_DATA%/notes" mode="read_only"/></rfs>
    <user><var name="NOTES" value="%FARM_DATA%/notes"/></user>
    <check><tcp ident="notes" when="prim"><to addr="%FARM_ADDRESS%" port="8095"/></tcp></check>
  </service>
</safe>
`;

async function file(name: string, configuration: string): Promise<string> {
  const script = {
    path: "bin/start_prim",
    mode: 0o755,
    bytes: Buffer.from("#!/bin/sh\n"),
  } as const;
  const bytes = Buffer.from(configuration);
  const conf = { path: "conf/userconfig.xml", mode: 0o644, bytes } as const;
  writeFileSync(join(folder, name), await writeModuleArchive([script, conf]));
  return name;
}
async function refusal(name: string): Promise<string> {
  const read = await readModuleFile(name, folder);
  return read.ok ? "" : read.text;
}

describe("a custom module file", () => {
  test("loses its virtual IP and is otherwise unchanged", async () => {
    const read = await readModuleFile(await file("notes.safe", GOOD), folder);
    if (!read.ok) throw new Error(read.text);
    const { name, port, notes, archive } = read.value;
    expect([name, port]).toEqual(["notes", 8095]);
    expect(notes.at(-1)).toBe("a local proxy replaces the virtual IP 192.0.2.50");
    expect(notes.join()).toContain("detecting a node failure takes 30 s");
    const files = await readModuleArchive(archive);
    if (!files.ok) throw new Error(files.error.message);
    const [script, conf] = files.value;
    expect(script).toMatchObject({ path: "bin/start_prim", mode: 0o755 });
    const text = Buffer.from(conf?.bytes ?? []).toString();
    expect(text).not.toContain("vip");
    // Line numbers in the agent's messages must match the user's file.
    expect(text.split("\n")[6]).toBe(GOOD.split("\n")[6]);
  });

  test("is rejected with a remedy if it is missing, a directory or not an archive", async () => {
    expect(await refusal("nothing.safe")).toContain(`file not found: ${folder}/nothing.safe`);
    mkdirSync(join(folder, "mine"));
    expect(await refusal("mine")).toContain(`(cd ${folder}/mine && zip -r ../mine.safe conf bin)`);
    writeFileSync(join(folder, "text.safe"), "this is no zip archive, whatever its name says");
    expect(await refusal("text.safe")).toContain("expected a zip archive");
  });

  test("is rejected with the location of a configuration error", async () => {
    const text = await refusal(await file("typo.safe", GOOD.replace("<replicated", "<replicatd")));
    expect(text).toContain("typo.safe is invalid");
    expect(text).toContain('conf/userconfig.xml:7:10: error: <rfs> has no element "replicatd"');
    expect(text).toContain('did you mean "replicated"?');
    expect(text).toContain("docs/reference/modules.md");
  });

  test("is rejected if its name is invalid", async () => {
    expect(await refusal(await file("my notes.safe", GOOD))).toContain("rename the file");
  });

  test("is rejected if it names a systemd unit", async () => {
    const withUnit = GOOD.replace("<user>", '<user><var name="SERVICES" value="notes"/>');
    expect(await refusal(await file("unit.safe", withUnit))).toContain(
      "both nodes would control notes.service",
    );
  });

  test("is rejected if the nodes would share a directory or a checker targets the virtual IP", async () => {
    const shared = GOOD.replaceAll("%FARM_DATA%/notes", "/srv/notes");
    expect(await refusal(await file("shared.safe", shared))).toContain(
      "both nodes would share /srv/notes. Use %FARM_DATA%/notes",
    );
    const checksVip = GOOD.replace("%FARM_ADDRESS%", "192.0.2.50");
    expect(await refusal(await file("nowhere.safe", checksVip))).toContain(
      "checker tcp.notes targets the virtual IP",
    );
  });
});

describe("a service with an unknown protocol", () => {
  test.each([true, false])(
    "is up if it sends a greeting or keeps the connection open (greeting: %s)",
    async (greet) => {
      const server = createServer((socket) => (greet ? socket.end("hello\n") : undefined));
      const watch = new TcpMonitor(`127.0.0.1:${await listenOnLoopback(server)}`);
      await expect.poll(() => watch.silentMs, { timeout: 10_000 }).not.toBeNull();
      watch.close();
      server.close();
    },
  );

  test("is down if it resets the connection", async () => {
    const server = createServer((socket) => socket.resetAndDestroy());
    let connections = 0;
    server.on("connection", () => {
      connections += 1;
    });
    const watch = new TcpMonitor(`127.0.0.1:${await listenOnLoopback(server)}`);
    await expect.poll(() => connections, { timeout: 10_000 }).toBeGreaterThan(2);
    expect(watch.silentMs).toBeNull();
    watch.close();
    server.close();
  });
});
