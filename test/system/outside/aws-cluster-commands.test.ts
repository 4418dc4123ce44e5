/** The AWS requests of `cluster update`, `stop` and `destroy`, against moto. */
// @module-tag extra
import { Command } from "commander";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { AwsApi, textAt } from "../../../command/cloud/operate/aws-api.ts";
import { NodeGroup } from "../../../command/cloud/operate/aws-instances.ts";
import {
  deleteBucket,
  deleteVolume,
  volumesNamed,
} from "../../../command/cloud/operate/aws-leftovers.ts";
import { Session } from "../../../command/shared/session.ts";
import { LACKING, type Moto, startMoto } from "./tools.ts";

describe.runIf(LACKING === "")(`the cluster commands on moto${LACKING}`, () => {
  let moto: Moto;
  let api: AwsApi;

  beforeAll(async () => {
    moto = await startMoto();
    const { environment } = moto;
    for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
    const terminal = {
      err: () => undefined,
      nowMs: Date.now,
      signal: new AbortController().signal,
    };
    api = new AwsApi(
      new Session(Object({ terminal, environment }), new Command()),
      moto.client.region,
    );
    return () => moto.stop();
  }, 180_000);

  test("an instance is resized in place, stopped, started and replaced", async () => {
    const images = await api.call("ec2", "DescribeImages", {});
    await api.call("ec2", "CreateLaunchTemplate", {
      LaunchTemplateName: "node",
      "LaunchTemplateData.ImageId": textAt(images, "imagesSet/item/imageId"),
      "LaunchTemplateData.InstanceType": "t3.small",
    });
    for (const AutoScalingGroupName of ["other", "own"]) {
      await api.call("autoscaling", "CreateAutoScalingGroup", {
        AutoScalingGroupName,
        MinSize: "1",
        MaxSize: "1",
        "AvailabilityZones.member.1": `${moto.client.region}a`,
        "LaunchTemplate.LaunchTemplateName": "node",
      });
    }
    const [own, other] = [new NodeGroup(api, "node1", "own"), new NodeGroup(api, "node1", "other")];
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
    const created = await api.call("ec2", "CreateVolume", {
      AvailabilityZone: `${moto.client.region}a`,
      Size: "32",
      "TagSpecification.1.ResourceType": "volume",
      "TagSpecification.1.Tag.1.Key": "Name",
      "TagSpecification.1.Tag.1.Value": "shop-node1-data",
    });
    const id = textAt(created, "volumeId");
    expect(await volumesNamed(api, ["shop-node*-data"])).toEqual([`data disk ${id} (32 GB)`]);
    for (const _ of [1, 2]) await deleteVolume(api, id);
    expect(await volumesNamed(api, ["shop-node*-data"])).toEqual([]);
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
    for (const _ of [1, 2]) await deleteBucket(api, "backups");
    expect((await send("GET", "")).status).toBe(404);
  });
});
