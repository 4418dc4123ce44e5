import { readFile } from "node:fs/promises";
import { type Command, Option } from "commander";
import { AddressSettings } from "#model/contract/configuration.ts";
import { CommandEnd, EXIT } from "./exit.ts";
import type { Session } from "./program.ts";

interface UseOptions {
  readonly settings?: string;
  readonly moves?: "withStart" | "afterStart";
}

/** `address use` and `address permissions`. */
export function addAddressCommands(program: Command, session: Session): void {
  const address = program
    .command("address")
    .description("what moves the cluster's virtual addresses");
  address
    .command("use <driver>")
    .description(
      "arp, local-proxy, none, or a cloud's: docs/reference/address-drivers.md has them with their settings",
    )
    .option("--settings <file>", "the driver's settings as JSON; - is standard input")
    .addOption(
      new Option(
        "--moves <when>",
        "while the start script runs (default), or once it has ended",
      ).choices(["withStart", "afterStart"]),
    )
    .action(async (addressDriver: string, { settings: file, moves }: UseOptions) => {
      const settings = file === undefined ? {} : { addressSettings: await read(session, file) };
      const order = moves === undefined ? {} : { addressMoves: moves };
      const view = await session.api().configure({ addressDriver, ...settings, ...order });
      const text = `${view.settings.id} moves its addresses by ${addressDriver}`;
      session.terminal.out(session.json ? JSON.stringify(view) : text);
    });
  address
    .command("permissions")
    .description("print the least that the cloud must allow the control plane")
    .action(async () => {
      const answer = await session.api().addressPermissions();
      const { addressDriver, permissions } = answer;
      if (session.json) return session.terminal.out(JSON.stringify(answer));
      if (permissions !== null) return session.terminal.out(JSON.stringify(permissions, null, 2));
      session.terminal.err(`the address driver ${addressDriver} needs no permissions of a cloud`);
    });
}

async function read(session: Session, file: string): Promise<AddressSettings> {
  try {
    const text = file === "-" ? await session.readInput() : await readFile(file, "utf8");
    return AddressSettings.parse(JSON.parse(text));
  } catch (cause) {
    const why = cause instanceof SyntaxError ? `no JSON: ${cause.message}` : String(cause);
    throw new CommandEnd(EXIT.usage, `--settings ${file}: ${why}`);
  }
}
