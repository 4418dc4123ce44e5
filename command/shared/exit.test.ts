import { expect, test } from "vitest";
import { runCli } from "../testing/run-cli.ts";
import { DIFFERENT_EXIT, EXIT, HEALTH_EXIT, PREFLIGHT_EXIT } from "./exit.ts";

test("--help lists every exit code", async () => {
  const [, section = ""] = (await runCli(["--help"], {})).out.split("Exit status:");
  const codes = [EXIT, HEALTH_EXIT, PREFLIGHT_EXIT].flatMap(Object.values).concat(DIFFERENT_EXIT);
  expect(new Set(section.match(/\d+/g)?.map(Number))).toEqual(new Set(codes));
});
