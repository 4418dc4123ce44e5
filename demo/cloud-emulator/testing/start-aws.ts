/** For the emulator's own tests: AWS with manual time, and the official clients. */
import { EC2Client } from "@aws-sdk/client-ec2";
import { ElasticLoadBalancingV2Client } from "@aws-sdk/client-elastic-load-balancing-v2";
import { Route53Client } from "@aws-sdk/client-route-53";
import { AwsCloud, type AwsCloudOptions } from "../aws/aws-cloud.ts";
import { AWS_STATE, REGION } from "../aws/two-vms.ts";
import { CloudServer } from "../core/cloud-server.ts";
import { MemoryFabric } from "../core/fabric.ts";
import { ManualTime } from "../core/time.ts";

const CREDENTIALS = { accessKeyId: "AKIDEXAMPLE", secretAccessKey: "not-a-secret" };

export async function startAws(options: Partial<AwsCloudOptions> = {}) {
  const time = new ManualTime();
  const fabric = new MemoryFabric();
  const lags = { readLagMs: 0, routingLagMs: 0 };
  const defaults = {
    time,
    fabric,
    region: REGION,
    state: AWS_STATE,
    policy: null,
    passesProbe: () => true,
  };
  const cloud = new AwsCloud({ ...lags, ...defaults, ...options });
  const server = await CloudServer.start(cloud, time);
  const { endpoint } = server;
  const client = { region: REGION, endpoint, credentials: CREDENTIALS, maxAttempts: 1 };
  return {
    time,
    fabric,
    cloud,
    server,
    ec2: new EC2Client(client),
    elb: new ElasticLoadBalancingV2Client(client),
    dns: new Route53Client(client),
    async stop() {
      cloud.stop();
      await server.stop();
    },
  };
}

export async function refusalOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
  } catch (thrown) {
    return thrown instanceof Error ? `${thrown.name}: ${thrown.message}` : String(thrown);
  }
  return "no error";
}
