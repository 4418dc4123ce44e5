/** A Vitest setup file. Node throws when it collects an open FileHandle, which would end an agent. */
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { afterAll } from "vitest";

afterAll(async () => {
  setFlagsFromString("--expose-gc");
  runInNewContext("gc()");
  await setImmediate();
});
