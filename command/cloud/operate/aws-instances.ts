/** The instance of one node, in an Auto Scaling group of its own. */
import {
  ResumeProcessesCommand,
  SuspendProcessesCommand,
  TerminateInstanceInAutoScalingGroupCommand,
} from "@aws-sdk/client-auto-scaling";
import {
  DescribeInstancesCommand,
  ModifyInstanceAttributeCommand,
  StartInstancesCommand,
  StopInstancesCommand,
} from "@aws-sdk/client-ec2";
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
