/** The volumes and buckets that outlive a cluster's stack. */
import { DeleteVolumeCommand, DescribeVolumesCommand, type Volume } from "@aws-sdk/client-ec2";
import {
  DeleteBucketCommand,
  DeleteObjectCommand,
  ListObjectVersionsCommand,
} from "@aws-sdk/client-s3";
import { unlessAbsent } from "../aws-sdk.ts";
import type { AwsClients } from "./aws-clients.ts";

const DETACH_MS_MAX = 5 * 60_000;
const PARALLEL_DELETIONS = 32;

async function findVolumes({ ec2 }: AwsClients, names: readonly string[]): Promise<Volume[]> {
  const Filters = [{ Name: "tag:Name", Values: [...names] }];
  return (await ec2.send(new DescribeVolumesCommand({ Filters }))).Volumes ?? [];
}

export async function deleteVolume(aws: AwsClients, VolumeId: string): Promise<void> {
  await aws.until(`${VolumeId} to be detached`, DETACH_MS_MAX, () =>
    unlessAbsent(aws.ec2.send(new DeleteVolumeCommand({ VolumeId }))).catch((error: unknown) => {
      if (String(error).includes("VolumeInUse")) return undefined;
      throw error;
    }),
  );
}

/** Keeps older volumes: an earlier cluster of the same name may have left them. */
export async function deleteVolumesSince(
  aws: AwsClients,
  nameTag: string,
  sinceMs: number,
): Promise<void> {
  for (const { VolumeId = "", CreateTime } of await findVolumes(aws, [nameTag]))
    if (Number(CreateTime) >= sinceMs) await deleteVolume(aws, VolumeId);
}

/** Includes the old versions of all objects. */
export async function deleteBucket({ s3 }: AwsClients, Bucket: string): Promise<void> {
  for (;;) {
    const list = new ListObjectVersionsCommand({ Bucket, MaxKeys: PARALLEL_DELETIONS });
    const page = await unlessAbsent(s3.send(list));
    if (page === null) return;
    const versions = [...(page.Versions ?? []), ...(page.DeleteMarkers ?? [])];
    if (versions.length === 0) break;
    await Promise.all(
      versions.map(({ Key, VersionId }) =>
        s3.send(new DeleteObjectCommand({ Bucket, Key, VersionId })),
      ),
    );
  }
  await s3.send(new DeleteBucketCommand({ Bucket }));
}

/** Only for display, because an earlier cluster of the same name may have left some of them. */
export async function volumesNamed(
  aws: AwsClients,
  patterns: readonly string[],
): Promise<string[]> {
  return (await findVolumes(aws, patterns))
    .filter(({ State }) => State !== "deleting" && State !== "in-use")
    .map(({ VolumeId, Size, Tags }) => {
      const isData = Tags?.find(({ Key }) => Key === "Name")?.Value?.endsWith("-data");
      return `${isData ? "data" : "root"} disk ${VolumeId} (${Size} GB)`;
    });
}
