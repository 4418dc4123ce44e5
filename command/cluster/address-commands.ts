import { type Command, Option } from "commander";
import type { AddressProposal } from "#model/contract/cluster/address-drivers.ts";
import { AddressSettings } from "#model/contract/cluster/configuration.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { parseJsonFile } from "#model/module-file/decode-text.ts";
import { readSafely } from "../../node-agent/cluster/operator-files.ts";
import { addCloudAddressCommands } from "../cloud/address/commands.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";

interface UseOptions {
  readonly settings?: string;
  readonly moves?: "withStart" | "afterStart";
  readonly dryRun?: boolean;
}

export function addAddressCommands(program: Command, session: Session): void {
  const address = program
    .command("address")
    .description("configure the driver that moves virtual IPs");
  addCloudAddressCommands(address, session);
  address
    .command("use <driver>")
    .description(
      "select the address driver: arp, local-proxy, none or a cloud driver (see docs/reference/address-drivers.md)",
    )
    .option("--settings <file>", "JSON file with the driver's settings, or - for standard input")
    .addOption(
      new Option(
        "--moves <when>",
        "move the virtual IP while the start script runs (default) or after it finishes",
      ).choices(["withStart", "afterStart"]),
    )
    .option("--dry-run", "check the settings and the cloud permissions without saving")
    .action(async (addressDriver: string, { settings: file, moves, dryRun }: UseOptions) => {
      const settings =
        file === undefined ? {} : { addressSettings: await readSettings(session, file) };
      if (dryRun) return preflight(session, { addressDriver, ...settings });
      const order = moves === undefined ? {} : { addressMoves: moves };
      const view = await session
        .api()
        .call(clusterApi.configure, { body: { addressDriver, ...settings, ...order } });
      const text = `cluster ${view.settings.id} now uses address driver ${addressDriver}`;
      session.terminal.out(session.json ? JSON.stringify(view) : text);
    });
  address
    .command("permissions")
    .description("print the minimum cloud permissions that the control plane needs")
    .action(async () => {
      const response = await session.api().call(cloudApi.addressPermissions);
      const { addressDriver, permissions } = response;
      if (session.json) return session.terminal.out(JSON.stringify(response));
      if (permissions !== null) return session.terminal.out(JSON.stringify(permissions, null, 2));
      session.terminal.err(`address driver ${addressDriver} needs no cloud permissions`);
    });
}

const OUTCOME_WORDS = { green: "ok", red: "failed", unknown: "unknown" } as const;

async function preflight(session: Session, proposal: AddressProposal): Promise<void> {
  const api = session.api();
  const response = await api.call(cloudApi.addressPreflight, { body: proposal });
  const checks = [
    ...response.problems.map((one) => ({ ...one, subject: "settings", outcome: "red" as const })),
    ...response.findings,
  ];
  const lines = checks.flatMap(({ outcome, subject, text, remedy }) => [
    plain(`${OUTCOME_WORDS[outcome].padEnd(8)}${subject}: ${text}`),
    ...(remedy ? [plain(`        fix: ${remedy}`)] : []),
  ]);
  const text = lines.join("\n") || "the settings are valid; there is nothing to check in a cloud";
  session.terminal.out(session.json ? JSON.stringify(response) : text);
  if (checks.some(({ outcome }) => outcome === "red")) session.setStatus(EXIT.failed);
}

async function readSettings(session: Session, file: string): Promise<AddressSettings> {
  try {
    const bytes = file === "-" ? Buffer.from(await session.readInput()) : await readSafely(file);
    return AddressSettings.parse(parseJsonFile(bytes));
  } catch (cause) {
    const reason = cause instanceof SyntaxError ? `invalid JSON: ${cause.message}` : String(cause);
    throw new CliError(EXIT.usage, `--settings ${file}: ${reason}`);
  }
}
