import { execFile } from "node:child_process";
import { statSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { serverForFile } from "../../functions/testing/server-for-file.ts";
import type { Environment } from "../shared/context.ts";
import { runCli } from "../testing/run-cli.ts";

/** Accounts, keys and the audit log by the command line, against a real control plane. */

const server = await serverForFile();

const cli = (args: readonly string[], options: { environment?: Environment; input?: string }) =>
  runCli(args, { HOME: server.folder, ...options.environment }, { input: options.input ?? "" });
const asAdmin = (...args: string[]) =>
  cli(args, { environment: { MIRRORFARM_URL: server.served.url } });

describe("users and API keys", () => {
  test("the audit log records every command, without its secrets", async () => {
    const commands = [
      ["user", "create", "bob", "--role", "prod=operator"],
      ["user", "grant", "bob", "--role", "viewer,prod=admin"],
      ["user", "reset-password", "bob"],
      ["key", "create", "ci", "--role", "prod=operator", "--for", "30d"],
      ["user", "remove", "bob"],
    ];
    const printed: string[] = [];
    for (const args of commands) {
      const done = await asAdmin(...args);
      expect(done).toMatchObject({ status: 0 });
      printed.push(done.out);
    }
    const log = (await asAdmin("--json", "audit")).out.split("\n").map((line) => JSON.parse(line));
    const lines = commands.map((args) => `mirrorfarm ${args.join(" ")}`);
    expect(log.map(({ command }) => command)).toEqual(lines);
    const text = (await asAdmin("--utc", "audit", "--limit", "4")).out;
    expect(text).toMatch(/person:machine-key from 127\.0\.0\.1: mirrorfarm user grant bob/);
    expect(text).toContain("grants.prod: operator -> admin");
    for (const secret of [printed[0], printed[2], printed[3]]) {
      expect(secret).toMatch(/^[\w-]{24,}$/);
      expect(text).not.toContain(secret);
    }
  });

  test("the identity provider is set, shown and removed, and its secret is never printed", async () => {
    const provider = (input: string, ...args: string[]) =>
      cli(["provider", ...args], { input, environment: { MIRRORFARM_URL: server.served.url } });
    const secret = "what-only-the-client-knows";
    const command = [
      ...["set", "https://login.example", "--client-id", "farm", "--client-secret", "-"],
      ...["--name", "Company", "--group", "urn:dba:prod=operator,viewer"],
      ...["--group", "platform:admin", "--groups-claim", "roles"],
    ];
    const set = await provider(`${secret}\n`, ...command);
    expect(set).toMatchObject({ status: 0 });
    expect(set.out).toMatch(/^Company: https:\/\/login\.example, client ID farm\nGROUP +ROLE\n/);
    const shown = await provider("", "show");
    expect(shown.out).toBe(set.out);
    const log = (await asAdmin("--json", "audit")).out.split("\n");
    const entry = JSON.parse(log.at(-1) ?? "");
    expect(entry.command).toBe(`mirrorfarm provider ${command.join(" ")}`);
    const asJson = await asAdmin("--json", "provider", "show");
    expect(JSON.parse(asJson.out)).toMatchObject({
      issuer: "https://login.example",
      groupsClaim: "roles",
      groups: { "urn:dba": { prod: "operator", "*": "viewer" }, platform: { "*": "admin" } },
    });
    expect(`${set.out}${asJson.out}${JSON.stringify(entry)}`).not.toContain(secret);
    expect(await provider("", "remove")).toMatchObject({ status: 0 });
    expect(await provider("", "remove")).toMatchObject({ status: 3 });
    expect((await asAdmin("--json", "provider", "show")).out).toBe("null");
  });

  test("invalid provider options exit 2 and change nothing", async () => {
    const start = ["provider", "set", "https://login.example", "--client-id", "farm"];
    for (const args of [
      ["provider", "set", "login.example", "--client-id", "farm"],
      [...start, "--group", "dba"],
      [...start, "--group", "dba:king"],
      [...start, "--client-secret", "/nowhere"],
      [...start, "--client-secret", "-"],
    ]) {
      expect(await asAdmin(...args)).toMatchObject({ status: 2 });
    }
    expect((await asAdmin("--json", "provider", "show")).out).toBe("null");
  });

  test("login saves an API key, whose role limits later commands", async () => {
    const { out: secret } = await asAdmin("key", "create", "laptop", "--role", "prod=viewer");
    const wrong = await cli(["login", server.served.apiUrl], { input: "x".repeat(43) });
    expect(wrong).toMatchObject({ status: 5 });
    const login = await cli(["login", server.served.apiUrl], { input: `${secret}\n` });
    expect(login).toMatchObject({ status: 0, out: "machine-key/laptop: prod=viewer" });
    const file = join(server.folder, ".config", "mirrorfarm", "context.json");
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(await cli(["status"], {})).toMatchObject({ status: 0 });
    expect(await cli(["token", "create", "node1"], {})).toMatchObject({ status: 5 });
    const listed = await asAdmin("key", "ls");
    expect(listed.out).toMatch(/^laptop +prod=viewer +machine-key +\d+s ago/m);
    expect(await cli(["logout"], {})).toMatchObject({ out: "logged out" });
    expect(await cli(["status"], {})).toMatchObject({ status: 5 });
  });

  test("login refuses plain HTTP to a remote host", async () => {
    const result = await cli(["login", "http://farm.example"], { input: "x".repeat(43) });
    expect(result).toMatchObject({ status: 2 });
  });

  test("api sends a raw request and maps errors to exit codes", async () => {
    const path = "/v1/clusters/prod";
    const data = JSON.stringify({ timers: "fast" });
    const put = await asAdmin("--json", "api", "put", path, "--data", data);
    expect(JSON.parse(put.out)).toMatchObject({ settings: { timers: "fast" } });
    expect(await asAdmin("api", "GET", "/v1/nothing")).toMatchObject({ status: 3 });
    expect(await asAdmin("api", "PUT", path, "--data", "{")).toMatchObject({ status: 2 });
  });

  test("api warns of a misspelt field, and prints a body that is not JSON", async () => {
    const typo = await asAdmin("api", "PUT", "/v1/clusters/prod", "--data", '{"timer":"fast"}');
    expect(typo).toMatchObject({ status: 0, err: "warning: unknown field body.timer was ignored" });
    expect(await asAdmin("api", "GET", "/healthz")).toMatchObject({ status: 0, out: "ok" });
  });

  test("api writes an archive to a pipe byte for byte", async () => {
    const args = ["module", "create", "web", "--template", "nginx", "--set", "vip=10.0.0.5"];
    expect(await asAdmin(...args)).toMatchObject({ status: 0 });
    const path = "/v1/clusters/prod/modules/web/configuration";
    const program = join(import.meta.dirname, "../../node-agent/cli/cli-main.ts");
    const { stdout } = await promisify(execFile)(process.execPath, [program, "api", "GET", path], {
      encoding: "buffer",
      env: { HOME: server.folder, MIRRORFARM_URL: server.served.url },
    });
    const headers = { authorization: `Bearer ${server.secret}` };
    const response = await fetch(`${server.served.apiUrl}${path}`, { headers });
    expect(stdout).toEqual(Buffer.from(await response.arrayBuffer()));
  });
});
