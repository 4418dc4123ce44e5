import { createServer } from "node:http";
import { afterAll, expect, test } from "vitest";
import { RELEASE_HEADER } from "#model/contract/routes/release-header.ts";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { NEWER_RESPONSES } from "#model/testing/newer-release.ts";
import { run } from "./command-tree.ts";
import { processTerminal } from "./shared/terminal.ts";

const server = createServer(({ url = "" }, response) =>
  response.writeHead(200, { [RELEASE_HEADER]: "99.0.0" }).end(JSON.stringify(NEWER_RESPONSES[url])),
);
const port = await listenOnLoopback(server);
afterAll(() => void server.close());

test.each([
  ["job", "defragment of shop"],
  ["job defragment_1", "defragment of shop"],
  ["job defragment_1", "compact on node1"],
  ["alert ls", "The disk of node1 is worn"],
  ["--json alert ls", '"kind":"diskWorn"'],
])("with kinds from a newer control plane, `%s` prints %s", async (line, text) => {
  const lines: string[] = [];
  const print = (output: string): void => void lines.push(output);
  const status = await run(line.split(" "), {
    terminal: { ...processTerminal(new AbortController().signal), out: print, err: print },
    environment: {
      MIRRORFARM_URL: `http://127.0.0.1:${port}`,
      MIRRORFARM_SECRET: "secret",
      MIRRORFARM_CLUSTER: "prod",
    },
    readInput: async () => "",
  });
  expect(lines.join("\n")).toContain(text);
  expect(status).toBe(0);
});
