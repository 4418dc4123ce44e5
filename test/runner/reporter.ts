/** Runs inside Vitest, and sends each file's result to the runner as soon as the file ends. */
import type { Reporter, TestCase, TestModule, TestSuite, Vitest } from "vitest/node";
import { type Failure, isPart, type Result, type Selection } from "./job.ts";

export type Message = { readonly file: string; readonly started: string } | Result;
type TestError = { readonly message: string; readonly VITEST_TEST_PATH?: string };

const send = (message: Message): Promise<void> =>
  new Promise((resolve) => process.send?.(message, () => resolve()));
const failure = (name: string, errors: readonly TestError[] = []): Failure => ({
  name,
  errors: errors.map(({ message }) => String(message).split("\n", 1).join("")),
});

/** Tags are inherited, so a part is the outermost test or suite with the tag. */
function partOf(task: TestCase | TestSuite | TestModule): string | null {
  if (task.type === "module" || !task.options.tags?.includes("part")) return null;
  return partOf(task.parent) ?? task.fullName;
}

const isCore = ({ tags }: TestCase): boolean => tags.length === 0;
const isInRun = ({ tags }: TestCase): boolean =>
  process.env["MIRRORFARM_LONG"] === "1" || !tags.includes("long");

/** A test that skips itself at run time gives its need as a note. */
function nameWithNote(test: TestCase): string {
  const result = test.result();
  return result.state === "skipped" && result.note
    ? `${test.fullName} (${result.note})`
    : test.fullName;
}

function resultOf(
  module: TestModule,
  selection: Selection,
  unhandled: readonly TestError[],
): Result {
  const file = module.relativeModuleId;
  const all = [...module.children.allTests()];
  const inRun = all.filter(isInRun);
  const tests = inRun.filter((test) =>
    selection === "core" ? isCore(test) : (partOf(test) ?? "main") === selection,
  );
  const inState = (...states: string[]): TestCase[] =>
    tests.filter((test) => states.includes(test.result().state));
  const errors = [
    ...[module, ...module.children.allSuites()].flatMap((suite) => suite.errors()),
    ...unhandled
      .filter(({ VITEST_TEST_PATH = module.moduleId }) => VITEST_TEST_PATH === module.moduleId)
      .map(({ message }) => ({ message: `unhandled: ${message}` })),
  ];
  const { duration, collectDuration } = module.diagnostic();
  const wallMs = duration + collectDuration;
  const extraMs = tests
    .filter((test) => !isCore(test))
    .reduce((sum, test) => sum + (test.diagnostic()?.duration ?? 0), 0);
  return {
    stage: module.project.name,
    file,
    selection,
    registered: all.length,
    parts: [...new Set(inRun.flatMap((test) => partOf(test) ?? []))],
    passed: inState("passed").length,
    failures: [
      ...inState("failed").map((test) => failure(test.fullName, test.result().errors)),
      ...(errors.length > 0 ? [failure(file, errors)] : []),
    ],
    skipped:
      isPart(selection) && tests.length === 0
        ? [`${file} > ${selection} (optional: this part no longer exists)`]
        : inState("skipped", "pending").map(nameWithNote),
    wallSeconds: Math.round(wallMs / 100) / 10,
    cpuSeconds: module.meta().cpuSeconds ?? null,
    // Without core tests, the hooks are extra too. Concurrent tests can add up to more than the file.
    extraSeconds: Math.ceil(
      (extraMs > 0 && !tests.some(isCore) ? wallMs : Math.min(extraMs, wallMs)) / 1000,
    ),
  };
}

export function jobReporter(selection: Selection): Reporter {
  let vitest: Vitest;
  const report = (module: TestModule): Promise<void> =>
    send(resultOf(module, selection, vitest.state.getUnhandledErrors() as TestError[]));
  return {
    onInit(instance) {
      vitest = instance;
      // A runner that was killed cannot stop this process group.
      process.on("disconnect", () => process.kill(-process.pid, "SIGKILL"));
      process.channel?.unref();
    },
    onTestCaseReady: ({ module, fullName }) =>
      send({ file: module.relativeModuleId, started: fullName }),
    onTestModuleEnd: report,
    async onTestRunEnd(modules, unhandled) {
      // An unhandled error can arrive after the end of its file.
      if (unhandled.length > 0) await Promise.all(modules.map(report));
    },
  };
}
