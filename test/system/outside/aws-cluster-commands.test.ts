/** The AWS requests of `cluster update`, `stop` and `destroy`, against moto. */
// @module-tag extra
import { CreateAutoScalingGroupCommand } from "@aws-sdk/client-auto-scaling";
import {
  CreateLaunchTemplateCommand,
  CreateVolumeCommand,
  DescribeImagesCommand,
} from "@aws-sdk/client-ec2";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { AwsClients } from "../../../command/cloud/operate/aws-clients.ts";
import { NodeGroup } from "../../../command/cloud/operate/aws-instances.ts";
import {
  deleteBucket,
  deleteVolume,
  volumesNamed,
} from "../../../command/cloud/operate/aws-leftovers.ts";
import { LACKING, type Moto, startMoto } from "./tools.ts";

describe.runIf(LACKING === "")(`the cluster commands on moto${LACKING}`, () => {
  let moto: Moto;
  let aws: AwsClients;

  beforeAll(async () => {
    moto = await startMoto();
    const { environment } = moto;
    for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
    const terminal = {
      err: () => undefined,
      nowMs: Date.now,
      signal: new AbortController().signal,
    };
    aws = new AwsClients(Object(terminal), moto.client.region);
    return () => moto.stop();
  }, 180_000);

  test("an instance is resized in place, stopped, started and replaced", async () => {
    const images = await aws.ec2.send(new DescribeImagesCommand({}));
    await aws.ec2.send(
      new CreateLaunchTemplateCommand({
        LaunchTemplateName: "node",
        LaunchTemplateData: { ImageId: images.Images?.[0]?.ImageId, InstanceType: "t3.small" },
      }),
    );
    for (const AutoScalingGroupName of ["other", "own"]) {
      await aws.autoScaling.send(
        new CreateAutoScalingGroupCommand({
          AutoScalingGroupName,
          MinSize: 1,
          MaxSize: 1,
          AvailabilityZones: [`${moto.client.region}a`],
          LaunchTemplate: { LaunchTemplateName: "node" },
        }),
      );
    }
    const [own, other] = [new NodeGroup(aws, "node1", "own"), new NodeGroup(aws, "node1", "other")];
    const [first, untouched] = [await own.instance(), await other.instance()];
    expect(first?.rootVolume).toMatch(/^vol-/);
    await own.resize("t3.medium");
    expect(await own.instance()).toEqual({ ...first, type: "t3.medium" });
    expect((await own.stop()).state).toBe("stopped");
    await own.start();
    await own.replace();
    expect((await own.instance())?.id).not.toBe(first?.id);
    expect(await other.instance()).toEqual(untouched);
  });

  test("a volume is listed and deleted, also twice", async () => {
    const created = await aws.ec2.send(
      new CreateVolumeCommand({
        AvailabilityZone: `${moto.client.region}a`,
        Size: 32,
        TagSpecifications: [
          { ResourceType: "volume", Tags: [{ Key: "Name", Value: "shop-node1-data" }] },
        ],
      }),
    );
    const id = created.VolumeId ?? "";
    expect(await volumesNamed(aws, ["shop-node*-data"])).toEqual([`data disk ${id} (32 GB)`]);
    for (const _ of [1, 2]) await deleteVolume(aws, id);
    expect(await volumesNamed(aws, ["shop-node*-data"])).toEqual([]);
  });

  test("a bucket is deleted with all versions of its objects, also twice", async () => {
    // moto checks no signature, but refuses anonymous changes.
    const headers = {
      authorization: "AWS4-HMAC-SHA256 Credential=testing/20260101/us-east-1/s3/aws4_request",
      "content-type": "application/xml",
    };
    const send = (method: string, path: string, body?: string): Promise<Response> =>
      fetch(`${moto.client.endpoint}/backups${path}`, { method, headers, ...(body && { body }) });
    await send("PUT", "");
    await send(
      "PUT",
      "?versioning",
      "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    );
    for (let n = 0; n < 40; n++) await send("PUT", `/data/${n % 20}`, "content");
    await send("DELETE", "/data/0");
    expect(await (await send("GET", "?versions")).text()).toContain("<DeleteMarker>");
    for (const _ of [1, 2]) await deleteBucket(aws, "backups");
    expect((await send("GET", "")).status).toBe(404);
  });
});
