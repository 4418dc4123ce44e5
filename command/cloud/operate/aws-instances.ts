/** The instance of one node, in an Auto Scaling group of its own. */
import {
  DescribeAutoScalingInstancesCommand,
  ResumeProcessesCommand,
  SetInstanceHealthCommand,
  SuspendProcessesCommand,
  TerminateInstanceInAutoScalingGroupCommand,
} from "@aws-sdk/client-auto-scaling";
import {
  DescribeInstancesCommand,
  GetConsoleOutputCommand,
  ModifyInstanceAttributeCommand,
  paginateDescribeInstances,
  StartInstancesCommand,
  StopInstancesCommand,
} from "@aws-sdk/client-ec2";
import type { Consoles } from "../console-output.ts";
import type { AwsClients } from "./aws-clients.ts";

const WAIT_MS_MAX = 20 * 60_000;
const STATES = ["pending", "running", "stopping", "stopped"];
/** These processes replace an instance that is stopped. */
const PROCESSES = ["HealthCheck", "ReplaceUnhealthy"];

export type Instance = Readonly<Record<"id" | "type" | "state", string>> & {
  readonly rootVolume: string | undefined;
};

export class NodeGroup {
  readonly #aws: AwsClients;
  readonly #node: string;
  readonly #name: string;

  constructor(aws: AwsClients, node: string, name: string) {
    this.#aws = aws;
    this.#node = node;
    this.#name = name;
  }

  async instance(): Promise<Instance | undefined> {
    const Filters = [{ Name: "tag:aws:autoscaling:groupName", Values: [this.#name] }];
    const { Reservations = [] } = await this.#aws.ec2.send(
      new DescribeInstancesCommand({ Filters }),
    );
    return Reservations.flatMap(({ Instances = [] }) => Instances)
      .map(({ InstanceId, InstanceType, State, RootDeviceName, BlockDeviceMappings: disks }) => ({
        id: InstanceId ?? "",
        type: InstanceType ?? "",
        state: State?.Name ?? "",
        rootVolume: disks?.find((disk) => disk.DeviceName === RootDeviceName)?.Ebs?.VolumeId,
      }))
      .find(({ state }) => STATES.includes(state));
  }

  #until(what: string, matches: (instance: Instance) => boolean): Promise<Instance> {
    return this.#aws.until(`the instance of ${this.#node} to ${what}`, WAIT_MS_MAX, async () => {
      const instance = await this.instance();
      return instance !== undefined && matches(instance) ? instance : undefined;
    });
  }

  #settled(): Promise<Instance> {
    return this.#until("settle", ({ state }) => state === "running" || state === "stopped");
  }

  async #resume(): Promise<void> {
    const fields = { AutoScalingGroupName: this.#name, ScalingProcesses: PROCESSES };
    await this.#aws.autoScaling.send(new ResumeProcessesCommand(fields));
  }

  /** An unhealthy instance never recovers by itself, and is terminated once the group resumes. */
  async #resetHealth(InstanceId: string): Promise<void> {
    const { autoScaling } = this.#aws;
    const { AutoScalingInstances: [member] = [] } = await autoScaling.send(
      new DescribeAutoScalingInstancesCommand({ InstanceIds: [InstanceId] }),
    );
    if (member?.HealthStatus?.toLowerCase() === "unhealthy")
      await autoScaling.send(new SetInstanceHealthCommand({ InstanceId, HealthStatus: "Healthy" }));
  }

  async stop(): Promise<Instance> {
    const fields = { AutoScalingGroupName: this.#name, ScalingProcesses: PROCESSES };
    await this.#aws.autoScaling.send(new SuspendProcessesCommand(fields));
    const { id } = await this.#settled();
    await this.#aws.ec2.send(new StopInstancesCommand({ InstanceIds: [id] }));
    return this.#until("stop", ({ state }) => state === "stopped");
  }

  async start(): Promise<void> {
    if ((await this.instance()) === undefined) await this.#resume();
    const { id, state } = await this.#settled();
    if (state === "stopped")
      await this.#aws.ec2.send(new StartInstancesCommand({ InstanceIds: [id] }));
    await this.#until("start", (instance) => instance.state === "running");
    await this.#resetHealth(id);
    await this.#resume();
  }

  /** In place, so that the node keeps its root disk. A type that does not start is undone. */
  async resize(type: string): Promise<void> {
    if (((await this.instance())?.type ?? type) === type) return this.start();
    const stopped = await this.stop();
    const startAs = async (value: string): Promise<void> => {
      const fields = { InstanceId: stopped.id, InstanceType: { Value: value } };
      await this.#aws.ec2.send(new ModifyInstanceAttributeCommand(fields));
      await this.start();
    };
    await startAs(type).catch(async (error: unknown) => {
      await startAs(stopped.type).catch(() => undefined);
      throw error;
    });
  }

  async replace(): Promise<void> {
    const old = await this.instance();
    if (old !== undefined) {
      const fields = { InstanceId: old.id, ShouldDecrementDesiredCapacity: false };
      await this.#aws.autoScaling.send(new TerminateInstanceInAutoScalingGroupCommand(fields));
    }
    await this.#resume();
    await this.#until("be replaced", ({ id, state }) => id !== old?.id && state === "running");
  }
}

/** Of each node's latest instance. EC2 keeps the output for at least an hour after a termination. */
export async function consolesOfStack({ ec2 }: AwsClients, stackId: string): Promise<Consoles> {
  const Filters = [{ Name: "tag:aws:cloudformation:stack-id", Values: [stackId] }];
  const instances = [];
  for await (const { Reservations = [] } of paginateDescribeInstances({ client: ec2 }, { Filters }))
    instances.push(...Reservations.flatMap(({ Instances = [] }) => Instances));
  const read = async (InstanceId: string | undefined, Latest: boolean): Promise<string> => {
    const { Output = "" } = await ec2.send(new GetConsoleOutputCommand({ InstanceId, Latest }));
    return Buffer.from(Output, "base64").toString();
  };
  return new Map(
    instances
      .toSorted((a, b) => Number(a.LaunchTime) - Number(b.LaunchTime))
      .flatMap(({ InstanceId: id, Tags }) => {
        const node = /node\d+$/.exec(Tags?.find(({ Key }) => Key === "Name")?.Value ?? "")?.[0];
        // Only Nitro instances offer their latest output.
        const readAny = async () => (await read(id, true).catch(() => "")) || read(id, false);
        return node === undefined ? [] : [[node, readAny]];
      }),
  );
}
