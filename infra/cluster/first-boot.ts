/** A node's user data: the data disk, the application, the agent, then the boot signal. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Aws } from "aws-cdk-lib";

const FUNCTIONS = join(import.meta.dirname, "first-boot.sh");
/** EC2's limit. */
const USER_DATA_BYTES_MAX = 16_384;
/** References are longer once CloudFormation has resolved them. */
const REFERENCE_BYTES = 512;

export interface FirstBoot {
  /** Logical ID of the Auto Scaling group that waits for the signal. */
  readonly resource: string;
  readonly disk: { readonly volumeId: string; readonly mountPath: string } | null;
  readonly scripts: readonly string[];
}

export function firstBootScript({ resource, disk, scripts }: FirstBoot): string {
  const text = [
    "#!/bin/bash",
    `region='${Aws.REGION}'`,
    `stack='${Aws.STACK_ID}'`,
    `resource='${resource}'`,
    "metadata_url=http://169.254.169.254",
    `ec2_url=https://ec2.${Aws.REGION}.${Aws.URL_SUFFIX}/`,
    `cloudformation_url=https://cloudformation.${Aws.REGION}.${Aws.URL_SUFFIX}/`,
    readFileSync(FUNCTIONS, "utf8").replace(/^ *(#.*)?\n|^ +/gm, ""),
    "trap 'signal_boot $?' EXIT",
    ...(disk === null
      ? []
      : [`attach_volume '${disk.volumeId}'`, `mount_disk "$device" '${disk.mountPath}'`]),
    ...scripts.map(
      (script) =>
        `run_script <<'MIRRORFARM_SCRIPT'\n${script.replace(/^\uFEFF/, "")}\nMIRRORFARM_SCRIPT`,
    ),
    "",
  ]
    .join("\n")
    .replaceAll("\r\n", "\n");
  const excess = Buffer.byteLength(text) + REFERENCE_BYTES - USER_DATA_BYTES_MAX;
  if (excess > 0) {
    throw new Error(
      `installScript is ${excess} bytes too long for EC2's 16 KB of user data: make it download the rest`,
    );
  }
  return text;
}
