import { expect, test } from "vitest";
import { programOutput, runProgram } from "./exec-file.ts";

const timeout = 10_000;

test("an error that Node throws at the start of a program is returned", async () => {
  // Node treats E2BIG like ENOMEM.
  const { error } = await runProgram("true", ["x".repeat(3e6)], { timeout });
  expect(error).toMatchObject({ code: "E2BIG" });
});

test("a program that exceeds the timeout or the output limit is killed", async () => {
  await expect(programOutput("sleep", ["10"], { timeout: 20 })).rejects.toMatchObject({
    killed: true,
  });
  await expect(programOutput("yes", [], { timeout })).rejects.toThrow("maxBuffer");
});

test("a program that reads its input gets end of file", async () => {
  expect(await programOutput("cat", [], { timeout })).toBe("");
});

test.runIf(process.platform === "linux")(
  "a program that replaces the process waits for a slow writer and a slow reader",
  async () => {
    const script = `import { replaceProcess } from "${import.meta.dirname}/exec-file.ts";
      void [process.stdin, process.stdout];
      replaceProcess(["cat"]);`;
    const pipeline = '(sleep 1; head -c 1M /dev/zero) | "$0" -e "$1" | (sleep 2; wc -c)';
    const args = ["-c", pipeline, process.execPath, script];
    expect(await programOutput("sh", args, { timeout })).toBe("1048576\n");
  },
);
