/** Changes the resources of an AWS project. They are found through its stack, never by their names. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  DeleteChangeSetCommand,
  DeleteStackCommand,
  DescribeChangeSetCommand,
  type DescribeChangeSetInput,
  DescribeStacksCommand,
  ExecuteChangeSetCommand,
  GetTemplateCommand,
  paginateDescribeChangeSet,
  paginateListStackResources,
  type Stack,
} from "@aws-sdk/client-cloudformation";
import type { Registration } from "#model/contract/cluster/provisioning.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import { unlessAbsent } from "../aws-sdk.ts";
import { saveConsoles } from "../console-output.ts";
import { runCdk } from "../deploy-tools.ts";
import { NEVER_COMPLETE } from "../first-attempt.ts";
import type { Progress } from "../project-directory.ts";
import { AwsClients } from "./aws-clients.ts";
import { consolesOfStack, NodeGroup } from "./aws-instances.ts";
import { deleteBucket, deleteVolume, deleteVolumesSince, volumesNamed } from "./aws-leftovers.ts";
import {
  BUCKET,
  GROUP,
  instanceTypeOf,
  nodeOf,
  type ResourceChange,
  summarize,
  Template,
  VOLUME,
} from "./aws-plan.ts";
import { ownRegistration, type Project } from "./project.ts";
import type { Changes, Deletion, Provider } from "./provider.ts";

const STACK_MS_MAX = 60 * 60_000;

type StackResource = Readonly<Record<"id" | "type" | "physicalId", string>>;
type Inventory = NonNullable<Progress["stack"]>;

export class AwsProvider implements Provider {
  readonly #project: Project;
  readonly #aws: AwsClients;
  readonly #stackName: string;
  #changeSet: { readonly StackName: string; readonly ChangeSetName: string } | null = null;
  #hasChanges = false;
  /** The nodes that the change set adds. */
  #added: readonly string[] = [];
  #wanted: Template = { Resources: {} };

  constructor(project: Project) {
    this.#project = project;
    this.#aws = new AwsClients(project.session.terminal, project.choices.region);
    this.#stackName = project.stackName;
  }

  /** Waits until no operation is running, as one may be after a killed command. Null without a stack. */
  #stack(StackName = this.#stackName): Promise<Stack | null> {
    return this.#aws.until(`the stack ${this.#stackName}`, STACK_MS_MAX, async () => {
      const found = await unlessAbsent(
        this.#aws.cloudFormation.send(new DescribeStacksCommand({ StackName })),
      );
      const stack = found?.Stacks?.[0];
      if (stack === undefined || stack.StackStatus === "DELETE_COMPLETE") return null;
      return /^(?!REVIEW).*_IN_PROGRESS$/.test(stack.StackStatus ?? "") ? undefined : stack;
    });
  }

  /** Throws if the nodes of the stack belong to another control plane. */
  async #template(remedy = "select the cluster's account with AWS_PROFILE"): Promise<Template> {
    const StackName = this.#stackName;
    const found = await this.#aws.cloudFormation.send(new GetTemplateCommand({ StackName }));
    const body = found.TemplateBody ?? "";
    this.#project.requireOwnTemplate(body, remedy);
    return Template.parse(JSON.parse(body));
  }

  /** Passes without a stack, or with one that has never had resources. */
  async requireOwnStack(): Promise<void> {
    const stack = await this.#stack();
    if (stack === null || NEVER_COMPLETE.includes(stack.StackStatus ?? "")) return;
    await this.#template("choose another cluster name, or another account with AWS_PROFILE");
  }

  async #changes(changeSet: DescribeChangeSetInput): Promise<ResourceChange[]> {
    const client = this.#aws.cloudFormation;
    const changes: ResourceChange[] = [];
    // A paginator stores its token in the input.
    for await (const page of paginateDescribeChangeSet({ client }, { ...changeSet })) {
      for (const item of page.Changes?.flatMap((change) => change.ResourceChange ?? []) ?? []) {
        const { LogicalResourceId: id = "", ResourceType: type = "" } = item;
        changes.push({ id, type, action: item.Action ?? "", replacement: item.Replacement ?? "" });
      }
    }
    return changes;
  }

  async #resources(): Promise<StackResource[]> {
    const client = this.#aws.cloudFormation;
    const resources: StackResource[] = [];
    for await (const page of paginateListStackResources(
      { client },
      { StackName: this.#stackName },
    )) {
      for (const item of page.StackResourceSummaries ?? []) {
        const { LogicalResourceId: id = "", ResourceType: type = "", PhysicalResourceId } = item;
        if (PhysicalResourceId) resources.push({ id, type, physicalId: PhysicalResourceId });
      }
    }
    return resources;
  }

  async #groups(): Promise<Map<string, NodeGroup>> {
    return new Map(
      (await this.#resources()).flatMap(({ id, type, physicalId }) => {
        const node = type === GROUP ? nodeOf(id) : undefined;
        return node === undefined ? [] : [[node, new NodeGroup(this.#aws, node, physicalId)]];
      }),
    );
  }

  async registration(): Promise<Registration | null> {
    const stack = await this.#stack(this.#project.progress.stack?.id);
    if (stack === null) return null;
    await this.#template();
    const outputs = (stack.Outputs ?? []).map(({ OutputValue = "" }) => OutputValue);
    return ownRegistration(this.#project, JSON.stringify(outputs));
  }

  async plan(): Promise<Changes> {
    const { directory, session } = this.#project;
    const StackName = this.#stackName;
    const ChangeSetName = `mirrorfarm-${randomBytes(8).toString("hex")}`;
    const deployed = await this.#template();
    this.#changeSet = { StackName, ChangeSetName };
    await runCdk(directory, session.environment, "deploy", [
      StackName,
      "--method=prepare-change-set",
      `--change-set-name=${ChangeSetName}`,
      "--require-approval=never",
    ]);
    const file = join(directory, "cdk.out", `${StackName}.template.json`);
    this.#wanted = Template.parse(JSON.parse(readFileSync(file, "utf8")));
    const items = await unlessAbsent(this.#changes(this.#changeSet));
    const changes = items ?? [];
    for (const { action, id, type, replacement } of changes)
      session.terminal.err(`${replacement === "True" ? "Replace" : action} ${type} ${id}`);
    // Without changes, the CDK leaves no change set, or one that cannot be executed.
    if (items === null) this.#changeSet = null;
    this.#hasChanges = changes.length > 0;
    this.#added = changes.flatMap(({ action, type, id }) =>
      action === "Add" && type === GROUP ? (nodeOf(id) ?? []) : [],
    );
    const instanceTypes = new Map<string, string>();
    for (const [node, group] of await this.#groups()) {
      const instance = await group.instance();
      if (instance !== undefined) instanceTypes.set(node, instance.type);
    }
    return summarize(changes, deployed, this.#wanted, instanceTypes);
  }

  async discard(): Promise<void> {
    if (this.#changeSet !== null)
      await unlessAbsent(
        this.#aws.cloudFormation.send(new DeleteChangeSetCommand(this.#changeSet)),
      );
    this.#changeSet = null;
  }

  async applyShared(): Promise<void> {
    const changeSet = this.#changeSet;
    if (changeSet === null) return;
    const status = async (): Promise<string> => {
      const found = await unlessAbsent(
        this.#aws.cloudFormation.send(new DescribeChangeSetCommand(changeSet)),
      );
      return found?.ExecutionStatus ?? "";
    };
    if ((await status()) !== "AVAILABLE") {
      await this.discard();
      if (!this.#hasChanges) return;
      throw new CliError(
        EXIT.conflict,
        `the planned change set of ${this.#stackName} can no longer be executed`,
        "repeat this command to plan again",
      );
    }
    const ClientRequestToken = changeSet.ChangeSetName;
    await this.#aws.cloudFormation.send(
      new ExecuteChangeSetCommand({ ...changeSet, ClientRequestToken }),
    );
    this.#changeSet = null;
    // The stack's status can still be that of the previous update.
    await this.#aws.until("the stack update", STACK_MS_MAX, async () =>
      /^(AVAILABLE|EXECUTE_IN_PROGRESS)$/.test(await status()) ? undefined : true,
    );
    const stack = await this.#stack();
    if (stack?.StackStatus === "UPDATE_COMPLETE") return;
    if (stack?.StackStatus === "UPDATE_ROLLBACK_COMPLETE") await this.#clearAddedNodes(stack);
    throw this.#stackFailure("update");
  }

  /** The rollback has terminated their instances. Beside a mirror, it leaves their root disks. */
  async #clearAddedNodes({ StackId = "", LastUpdatedTime }: Stack): Promise<void> {
    const { session, directory } = this.#project;
    if (this.#added.length === 0) return;
    await saveConsoles(session.terminal, directory, async () => {
      const all = await consolesOfStack(this.#aws, StackId);
      return new Map([...all].filter(([node]) => this.#added.includes(node)));
    });
    for (const node of this.#added) {
      const nameTag = `${this.#stackName}/*/${node}/*`;
      await deleteVolumesSince(this.#aws, nameTag, Number(LastUpdatedTime));
    }
  }

  #stackFailure(action: string): CliError {
    return new CliError(
      EXIT.failed,
      `CloudFormation could not ${action} the stack ${this.#stackName}`,
      "find the cause in the stack's events, then repeat this command",
    );
  }

  async changeVm(node: string, isReplaced: boolean): Promise<void> {
    const group = (await this.#groups()).get(node);
    if (group === undefined) throw new CliError(EXIT.notFound, `the stack has no ${node}`);
    await (isReplaced ? group.replace() : group.resize(instanceTypeOf(this.#wanted, node)));
  }

  /** A killed command may have left the replacement of a running instance suspended. */
  async finish(): Promise<void> {
    for (const group of (await this.#groups()).values())
      if ((await group.instance())?.state === "running") await group.start();
  }

  async setPower(nodes: readonly string[], isOn: boolean): Promise<void> {
    const groups = [...(await this.#groups())].filter(([node]) => nodes.includes(node));
    await Promise.all(groups.map(([, group]) => (isOn ? group.start() : group.stop())));
  }

  /** What outlives the stack. It is saved before the deletion, after which nothing else names it. */
  async #inventory(): Promise<Inventory | undefined> {
    const saved = this.#project.progress.stack;
    const stack = saved === undefined ? await this.#stack() : null;
    if (stack === null) return saved;
    const resources = await this.#resources();
    const idsOf = (wanted: string): string[] =>
      resources.filter(({ type }) => type === wanted).map(({ physicalId }) => physicalId);
    const volumes = idsOf(VOLUME);
    for (const group of (await this.#groups()).values()) {
      const root = (await group.instance())?.rootVolume;
      if (root !== undefined) volumes.push(root);
    }
    return { id: stack.StackId ?? "", volumes, buckets: idsOf(BUCKET) };
  }

  async planDestroy({ data, backups }: Deletion): Promise<boolean> {
    const inventory = await this.#inventory();
    if (inventory === undefined) return false;
    const { id, volumes, buckets } = inventory;
    for (const name of [id, data ? volumes : [], backups ? buckets : []].flat())
      this.#project.session.terminal.err(`Delete ${name}`);
    return true;
  }

  async destroy({ data, backups }: Deletion): Promise<readonly string[]> {
    const stack = await this.#inventory();
    const { id, volumes = [], buckets = [] } = stack ?? {};
    if (id !== undefined) {
      this.#project.saveProgress({ stack });
      await this.#aws.cloudFormation.send(new DeleteStackCommand({ StackName: id }));
      if ((await this.#stack(id)) !== null) throw this.#stackFailure("delete");
    }
    for (const volume of data ? volumes : []) await deleteVolume(this.#aws, volume);
    for (const bucket of backups ? buckets : []) await deleteBucket(this.#aws, bucket);
    if (stack !== undefined && backups)
      this.#project.saveProgress({ stack: { ...stack, buckets: [] } });
    const names = [`${this.#project.choices.cluster}-node*-data`, `${this.#stackName}/*`];
    return [
      ...(await volumesNamed(this.#aws, names)),
      ...(backups ? [] : buckets).map((bucket) => `backups ${bucket}`),
    ];
  }
}
