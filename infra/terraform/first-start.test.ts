/** Runs the script below a temporary root, with a folder in place of the control plane. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { installerScript } from "../../functions/access/nodes/installer.ts";
import { hashFile } from "../../packaging/agent/files.ts";

const CURRENT = `agent-${process.arch}-02.tar.gz`;
const FAKES = `sleep() { exit 9; }
apt-get() { echo "apt-get \${*: -1}"; }
hash() { [ "$1" != "$MISSING" ]; }
curl() {
  local output=-
  while [ $# -gt 1 ]; do [ "$1" != -o ] || output=$2; shift; done
  if [ "$output" = - ]; then cat "$TMPDIR/$(basename "$1")"; else cp "$TMPDIR/$(basename "$1")" "$output"; fi
}
`;

test.each([
  [
    "a pinned package that is gone is replaced by the current one",
    "gone.tar.gz",
    "",
    "installed\n",
  ],
  [
    "an image without nftables gets it first",
    "gone.tar.gz",
    "nft",
    "apt-get update\napt-get nftables\ninstalled\n",
  ],
  ["a pinned package with another checksum is refused", CURRENT, "", "agent.tar.gz: FAILED\n"],
])("%s", (_, pinned, missing, expected) => {
  const root = mkdtempSync(join(tmpdir(), "first-start-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  writeFileSync(join(root, "install"), "echo installed", { mode: 0o755 });
  execFileSync("tar", ["-czf", CURRENT, "install"], { cwd: root });
  const sha256 = hashFile(join(root, CURRENT));
  writeFileSync(join(root, "installer"), installerScript([{ path: CURRENT, sha256 }]));
  const values: Record<string, string> = { agent_url: pinned, agent_sha256: "0".repeat(64) };
  const script = readFileSync(join(import.meta.dirname, "first-start.sh"), "utf8")
    .replaceAll(/ \/(etc|opt)\b/g, ` ${root}/$1`)
    .replaceAll(/\$\{(\w+)\}/g, (_, name) => values[name] ?? "");
  const env = { PATH: process.env["PATH"], TMPDIR: root, MISSING: missing };
  expect(spawnSync("bash", ["-c", FAKES + script], { env, encoding: "utf8" }).stdout).toBe(
    expected,
  );
});
