/** Keeps the VMs' console output, which often is the only trace of a failed first boot. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeError } from "#model/shared/describe-error.ts";
import { plain, type Terminal } from "../shared/terminal.ts";

/** A function that reads the console, by node. */
export type Consoles = ReadonlyMap<string, () => Promise<string>>;

/** A failure is only a warning, so that it never keeps billed resources from being deleted. */
export async function saveConsoles(
  terminal: Terminal,
  directory: string,
  find: () => Promise<Consoles>,
): Promise<void> {
  const warn = (subject: string) => (error: unknown) =>
    terminal.err(`warning: cannot save ${subject}: ${plain(describeError(error))}`);
  const save = async (node: string, read: () => Promise<string>): Promise<void> => {
    const text = await read();
    if (text === "") throw new Error("the cloud has none");
    const file = join(directory, `console-${node}.log`);
    writeFileSync(file, text, { mode: 0o600 });
    terminal.err(`saved the console output of ${node} in ${file}`);
  };
  for (const [node, read] of (await find().catch(warn("the VMs' console output"))) ?? [])
    await save(node, read).catch(warn(`the console output of ${node}`));
}
