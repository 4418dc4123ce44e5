/** A first `cluster create` fails, and is repeated with other options. No machine boots. */
// @module-tag long
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { registrationsIn } from "../../../command/cloud/stack-outputs.ts";
import manifest from "../../../package.json" with { type: "json" };
import { ROOT } from "../../../packaging/sources.ts";
import { bareWorkstation } from "./bare-workstation.ts";

const DEB = `packages/mirrorfarm_${manifest.version}_amd64.deb`;

// company-account.test.ts covers a failed creation on AWS and Azure in a release run.
test.each([
  ["aws", "eu-west-1", null, "subnet-0a1b2c31,subnet-0a1b2c32"],
  ["azure", "westeurope", "Standard_F2s_v2", "network/main/databases"],
  ["gcp", "europe-west1", "e2-highcpu-2", "default"],
] as const)(
  "%s: a failed attempt leaves nothing, and the next deploys two modules",
  async (cloud, region, soldOutSize, subnets) => {
    const { workstation, stop } = await bareWorkstation();
    onTestFinished(stop);
    workstation.install("mirrorfarm", `node ${ROOT}/command/main.ts`);
    workstation.write(DEB, "stand-in");
    await workstation.startServer(join(workstation.home, DEB));
    const create = (options: string): Promise<string> =>
      workstation.type(
        `mirrorfarm cluster create shop --cloud ${cloud} --region ${region} --timeout 0s ${options} || echo "exit $?"`,
      );
    if (soldOutSize !== null) {
      expect(await create(`--template postgresql --vm-size ${soldOutSize}`)).toMatch(
        /disk\.data\["node1"\]: Creation complete.*nothing of this attempt remains/s,
      );
      expect(await workstation.resources(cloud)).toEqual([]);
    }
    // The workstation confirms the removal.
    expect(await create("--template redis")).toMatch(/to join; nothing of this attempt remains/);
    expect(await workstation.resources(cloud)).toEqual(cloud === "aws" ? ["CDKToolkit"] : []);
    const output = await create(
      `--template postgresql,nginx --subnets ${subnets} --clients 203.0.113.7/32 --yes`,
    );
    expect(output).toMatch(
      /checked the zones.*Estimate: about.*cluster shop is registered.*exit 6/s,
    );
    const outputs = await workstation.type(
      cloud === "aws"
        ? "cat mirrorfarm-shop/outputs.json"
        : "tofu -chdir=mirrorfarm-shop output -json",
    );
    const [{ endpoints = [] } = {}] = registrationsIn(outputs, "shop");
    expect(endpoints.map(({ module, isPublic }) => `${module} ${isPublic}`).sort()).toEqual([
      "db false",
      "db true",
      "web false",
      "web true",
    ]);
  },
);
