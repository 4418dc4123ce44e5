import { run } from "./command.ts";
import { WITHOUT_HOST_MOUNTS } from "./host-mounts.ts";

const COMPARE = `cd "$0"; mkdir -p first second; mount "$1" first; mount "$2" second
  rsync -naHXci --delete --numeric-ids --modify-window=-1 --exclude=/.mirrorfarm-aside \\
    --filter='-x trusted.mirrorfarm.*' first/data/ second/data/
  rsync -naHi --exclude=/.mirrorfarm-aside second/data/ first/data/`;

/**
 * Mounts two disks a second time below `folder`, and returns what rsync finds between their directories
 * `data`: content, owners, modes, nanosecond mtimes, extended attributes, and hard links in either direction.
 */
export async function compareDisks(folder: string, devices: readonly string[]): Promise<string> {
  const command = ["--mount", ...WITHOUT_HOST_MOUNTS, "sh", "-ec", COMPARE, folder, ...devices];
  const { code, stdout, stderr } = await run("unshare", command, { limitMs: 120_000 });
  return code === 0 ? stdout : `rsync exited ${code}: ${stderr}`;
}
