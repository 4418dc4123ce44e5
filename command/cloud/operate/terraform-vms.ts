/** What Terraform cannot do for the VMs of Azure and Google Cloud: read their consoles, and delete failed ones. */
import * as z from "zod/mini";
import { describeError } from "#model/shared/describe-error.ts";
import { pause } from "../../shared/pause.ts";
import type { Session } from "../../shared/session.ts";
import { plain, type Terminal } from "../../shared/terminal.ts";
import { connect as connectToAzure } from "../checks/azure.ts";
import { connect as connectToGoogle } from "../checks/gcp.ts";
import { type Get, REQUEST_MS_MAX } from "../checks/rest.ts";
import type { Choices } from "../choices.ts";
import { saveConsoles } from "../console-output.ts";
import { isVm, nodeOf, type StoredResource } from "./terraform-plan.ts";

const VM_API = "?api-version=2024-07-01";
const DISK_API = "?api-version=2024-03-02";
const DELETION_MS_MAX = 10 * 60_000;
const POLL_MS = 2_000;

const Reference = z.object({ id: z.optional(z.string()) });
const AzureVm = z.object({
  properties: z.object({
    provisioningState: z.string(),
    networkProfile: z.object({ networkInterfaces: z.array(Reference) }),
    storageProfile: z.object({
      osDisk: z.object({ createOption: z.string(), managedDisk: z.optional(Reference) }),
      dataDisks: z.optional(z.array(z.unknown())),
    }),
  }),
});

export type TerraformProject = {
  readonly session: Session;
  readonly directory: string;
  readonly choices: Choices;
};
type ReadState = () => Promise<readonly StoredResource[]>;

async function azureConsole(get: Get, id: string): Promise<string> {
  const links = await get(
    `${id}/retrieveBootDiagnosticsData${VM_API}`,
    z.object({ serialConsoleLogBlobUri: z.string() }),
    "POST",
  );
  if (links === null) return "";
  const signal = AbortSignal.timeout(REQUEST_MS_MAX);
  const response = await fetch(links.serialConsoleLogBlobUri, { signal });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  // The log is a page blob, which is padded with zeros.
  return (await response.text()).replaceAll("\0", "");
}

async function googleConsole(get: Get, { values }: StoredResource): Promise<string> {
  const path = `/zones/${values["zone"]}/instances/${values["name"]}/serialPort`;
  return (await get(path, z.object({ contents: z.optional(z.string()) })))?.contents ?? "";
}

/** Of the VMs in the state, or only of those of `nodes`. */
export const saveVmConsoles = (
  { session: { terminal, environment }, directory, choices }: TerraformProject,
  readState: ReadState,
  nodes?: readonly string[],
): Promise<void> =>
  saveConsoles(terminal, directory, async () => {
    const vms = (await readState()).filter(
      (vm) => isVm(vm) && (nodes?.includes(nodeOf(vm)) ?? true),
    );
    if (vms.length === 0) return new Map();
    const isAzure = choices.cloud === "azure";
    const get = await (isAzure ? connectToAzure : connectToGoogle)({ choices, environment });
    const read = (vm: StoredResource): Promise<string> =>
      isAzure ? azureConsole(get, String(vm.values["id"])) : googleConsole(get, vm);
    return new Map(vms.map((vm) => [nodeOf(vm), () => read(vm)]));
  });

async function deleteAndWait(terminal: Terminal, get: Get, path: string): Promise<void> {
  await get(path, z.unknown(), "DELETE");
  const deadlineMs = terminal.nowMs() + DELETION_MS_MAX;
  while ((await get(path, z.object({}))) !== null) {
    if (terminal.nowMs() >= deadlineMs) throw new Error(`timed out deleting ${path}`);
    await pause(POLL_MS, terminal.signal);
  }
}

/** Only a failed VM on the project's own interface, which has never had a data disk or another OS disk. */
async function deleteIfFailed(
  { session: { terminal }, directory }: TerraformProject,
  get: Get,
  networkInterface: StoredResource,
): Promise<void> {
  const interfaceId = String(networkInterface.values["id"]);
  const id = interfaceId.replace(/Network\/networkInterfaces/i, "Compute/virtualMachines");
  const vm = await get(id + VM_API, AzureVm);
  if (vm?.properties.provisioningState !== "Failed") return;
  const { osDisk, dataDisks = [] } = vm.properties.storageProfile;
  const isOwn = vm.properties.networkProfile.networkInterfaces.some(
    (one) => one.id?.toLowerCase() === interfaceId.toLowerCase(),
  );
  if (!isOwn || dataDisks.length > 0 || osDisk.createOption !== "FromImage") return;
  const node = nodeOf(networkInterface);
  await saveConsoles(
    terminal,
    directory,
    async () => new Map([[node, () => azureConsole(get, id)]]),
  );
  terminal.err(`deleting the VM of ${node}, which Azure could not start`);
  await deleteAndWait(terminal, get, id + VM_API);
  if (osDisk.managedDisk?.id) await deleteAndWait(terminal, get, osDisk.managedDisk.id + DISK_API);
}

/**
 * Azure keeps a VM whose allocation has failed, but Terraform does not record it. That VM would block
 * both another apply and the deletion of its interface. Call this after a failed apply.
 */
export async function deleteFailedVms(
  project: TerraformProject,
  readState: ReadState,
): Promise<void> {
  const { choices, session } = project;
  if (choices.cloud !== "azure" || session.terminal.signal.aborted) return;
  try {
    const state = await readState();
    const withVm = state.filter(isVm).map(nodeOf);
    const withoutVm = state.filter(
      (one) =>
        one.type === "azurerm_network_interface" &&
        one.name === "node" &&
        !withVm.includes(nodeOf(one)),
    );
    if (withoutVm.length === 0) return;
    const get = await connectToAzure({ choices, environment: session.environment });
    for (const networkInterface of withoutVm) await deleteIfFailed(project, get, networkInterface);
  } catch (error) {
    session.terminal.err(`warning: a failed VM may remain: ${plain(describeError(error))}`);
  }
}
