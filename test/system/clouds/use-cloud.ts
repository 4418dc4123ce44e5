import { afterAll, beforeAll, beforeEach } from "vitest";
import type { SiteOptions } from "../../site/site.ts";
import { Cloud } from "./cloud.ts";

const SETUP_MS_MAX = 900_000;

/** Empty accounts for the tests of one suite. Prints the logs when a test fails. */
export function useCloud(
  cli: "npm" | "deb",
  nodes = 2,
  disk?: string,
  options: SiteOptions = {},
): Cloud {
  const cloud = new Cloud(nodes, disk, options);
  beforeAll(() => cloud.up(cli), SETUP_MS_MAX);
  beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(cloud.logs())));
  afterAll(() => cloud.down(), SETUP_MS_MAX);
  return cloud;
}
