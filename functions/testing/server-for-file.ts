import { afterAll } from "vitest";
import type { ServeOptions } from "../hosts/server/serve.ts";
import { TestServer } from "./test-server.ts";

/** Stopped after the file's tests, and after any `afterAll` hook that is registered later. */
export async function serverForFile(options: Partial<ServeOptions> = {}): Promise<TestServer> {
  const server = await TestServer.start(options);
  afterAll(() => server.stop());
  return server;
}
