/**
 * Keeps the cached pages of two files in use for SECONDS, and then counts them.
 *
 *   node page-cache-program.ts ABOVE BENEATH SECONDS      {"aboveBytes", "beneathBytes"}
 */
import { setTimeout as sleep } from "node:timers/promises";
import { pageBytes } from "../../../../node-agent/platform/linux/file.ts";
import {
  cachedPages,
  touchCachedPages,
} from "../../../../node-agent/storage/engine/testing/cached-pages.ts";

const [above = "", beneath = "", seconds = ""] = process.argv.slice(2);
for (const endMs = performance.now() + Number(seconds) * 1000; performance.now() < endMs;) {
  for (const path of [above, beneath]) touchCachedPages(path);
  await sleep(1000);
}
const [aboveBytes, beneathBytes] = [above, beneath].map((path) => cachedPages(path) * pageBytes());
console.log(JSON.stringify({ aboveBytes, beneathBytes }));
