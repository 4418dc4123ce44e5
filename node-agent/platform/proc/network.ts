import { readdirSync, readFileSync, readlinkSync } from "node:fs";

const LISTEN = "0A";

/** The TCP port on which a process of this network namespace listens (proc_net(5)), if any. */
export function listeningPort(processId: number): number | null {
  const ports = new Map<string, number>();
  for (const table of ["tcp", "tcp6"]) {
    const text = attempt(() => readFileSync(`/proc/net/${table}`, "utf8")) ?? "";
    for (const line of text.split("\n")) {
      const fields = line.trim().split(/\s+/);
      if (fields[3] !== LISTEN) continue;
      ports.set(`socket:[${fields[9]}]`, Number.parseInt(fields[1]?.split(":")[1] ?? "", 16));
    }
  }
  const folder = `/proc/${processId}/fd`;
  for (const name of attempt(() => readdirSync(folder)) ?? []) {
    const port = ports.get(attempt(() => readlinkSync(`${folder}/${name}`)) ?? "");
    if (port !== undefined) return port;
  }
  return null;
}

/** Processes and descriptors disappear while /proc is read. */
function attempt<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}
