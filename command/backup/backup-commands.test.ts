import { Command } from "commander";
import { expect, test } from "vitest";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { Session } from "../shared/session.ts";
import { processTerminal } from "../shared/terminal.ts";
import { followEnabling } from "./backup-commands.ts";

test("enabling backups warns of separate repositories, and repeats a node's warning", async () => {
  const lines: string[] = [];
  const print = (text: string): void => void lines.push(text);
  const terminal = { ...processTerminal(new AbortController().signal), out: print, err: print };
  const environment = { MIRRORFARM_URL: "http://127.0.0.1:1", MIRRORFARM_SECRET: "secret" };
  const session = new Session({ terminal, environment, readInput: async () => "" }, new Command());
  const step = { kind: "connect", state: "done", text: "" } as const;
  const steps = [
    { ...step, node: "node1", repository: { isNew: true } },
    {
      ...step,
      node: "node2",
      repository: { isNew: true, warning: "keep the previous repository" },
    },
  ];
  const job: ReceivedJob = {
    ...{ id: "schedule_1", kind: "schedule", subject: "shop", actor: "test", text: "" },
    ...{ state: "done", createdAtMs: 0, checkedAtMs: 0, finishedAtMs: 0 },
    tasks: [{ clusterId: "prod", moduleId: "shop", wave: 0, state: "done", text: "", steps }],
  };
  await followEnabling(session, job);
  expect(lines).toContain("warning: node2: keep the previous repository");
  expect(lines.at(-1)).toContain("the nodes do not share this directory");
});
