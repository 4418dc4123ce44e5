/** Changes the resources of an AWS project. They are found through its stack, never by their names. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Element } from "@xmldom/xmldom";
import type { Registration } from "#model/contract/cluster/provisioning.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import { runCdk } from "../deploy-tools.ts";
import { NEVER_COMPLETE } from "../first-attempt.ts";
import type { Progress } from "../project-directory.ts";
import { AwsApi, select, textAt, unlessAbsent } from "./aws-api.ts";
import { NodeGroup } from "./aws-instances.ts";
import { deleteBucket, deleteVolume, volumesNamed } from "./aws-leftovers.ts";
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
  readonly #api: AwsApi;
  readonly #stackName: string;
  #changeSet: { readonly StackName: string; readonly ChangeSetName: string } | null = null;
  #hasChanges = false;
  #wanted: Template = { Resources: {} };

  constructor(project: Project) {
    this.#project = project;
    this.#api = new AwsApi(project.session, project.choices.region);
    this.#stackName = project.stackName;
  }

  /** Waits until no operation is running, as one may be after a killed command. Null without a stack. */
  #stack(StackName = this.#stackName): Promise<Element | null> {
    return this.#api.until(`the stack ${this.#stackName}`, STACK_MS_MAX, async () => {
      const found = await unlessAbsent(
        this.#api.call("cloudformation", "DescribeStacks", { StackName }),
      );
      const [stack] = found === null ? [] : select(found, "Stacks/member");
      const status = stack === undefined ? "DELETE_COMPLETE" : textAt(stack, "StackStatus");
      if (status === "DELETE_COMPLETE") return null;
      return /^(?!REVIEW).*_IN_PROGRESS$/.test(status) ? undefined : stack;
    });
  }

  /** Throws if the nodes of the stack belong to another control plane. */
  async #template(remedy = "select the cluster's account with AWS_PROFILE"): Promise<Template> {
    const StackName = this.#stackName;
    const found = await this.#api.call("cloudformation", "GetTemplate", { StackName });
    const body = textAt(found, "TemplateBody");
    this.#project.requireOwnTemplate(body, remedy);
    return Template.parse(JSON.parse(body));
  }

  /** Passes without a stack, or with one that has never had resources. */
  async requireOwnStack(): Promise<void> {
    const stack = await this.#stack();
    if (stack === null || NEVER_COMPLETE.includes(textAt(stack, "StackStatus"))) return;
    await this.#template("choose another cluster name, or another account with AWS_PROFILE");
  }

  async #pages(action: string, fields: Record<string, string>, path: string): Promise<Element[]> {
    const items: Element[] = [];
    let NextToken = "";
    do {
      const page = await this.#api.call("cloudformation", action, {
        ...fields,
        ...(NextToken && { NextToken }),
      });
      items.push(...select(page, path));
      NextToken = textAt(page, "NextToken");
    } while (NextToken !== "");
    return items;
  }

  async #resources(): Promise<StackResource[]> {
    const fields = { StackName: this.#stackName };
    const items = await this.#pages("ListStackResources", fields, "StackResourceSummaries/member");
    return items
      .map((item) => ({
        id: textAt(item, "LogicalResourceId"),
        type: textAt(item, "ResourceType"),
        physicalId: textAt(item, "PhysicalResourceId"),
      }))
      .filter(({ physicalId }) => physicalId !== "");
  }

  async #groups(): Promise<Map<string, NodeGroup>> {
    return new Map(
      (await this.#resources()).flatMap(({ id, type, physicalId }) => {
        const node = type === GROUP ? nodeOf(id) : undefined;
        return node === undefined ? [] : [[node, new NodeGroup(this.#api, node, physicalId)]];
      }),
    );
  }

  async registration(): Promise<Registration | null> {
    const stack = await this.#stack(this.#project.progress.stack?.id);
    if (stack === null) return null;
    await this.#template();
    const outputs = select(stack, "Outputs/member").map((item) => textAt(item, "OutputValue"));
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
    const items = await unlessAbsent(
      this.#pages("DescribeChangeSet", this.#changeSet, "Changes/member/ResourceChange"),
    );
    const changes = (items ?? []).map(
      (item): ResourceChange => ({
        action: textAt(item, "Action"),
        id: textAt(item, "LogicalResourceId"),
        type: textAt(item, "ResourceType"),
        replacement: textAt(item, "Replacement"),
      }),
    );
    for (const { action, id, type, replacement } of changes)
      session.terminal.err(`${replacement === "True" ? "Replace" : action} ${type} ${id}`);
    // Without changes, the CDK leaves no change set, or one that cannot be executed.
    if (items === null) this.#changeSet = null;
    this.#hasChanges = changes.length > 0;
    const instanceTypes = new Map<string, string>();
    for (const [node, group] of await this.#groups()) {
      const instance = await group.instance();
      if (instance !== undefined) instanceTypes.set(node, instance.type);
    }
    return summarize(changes, deployed, this.#wanted, instanceTypes);
  }

  async discard(): Promise<void> {
    if (this.#changeSet !== null)
      await unlessAbsent(this.#api.call("cloudformation", "DeleteChangeSet", this.#changeSet));
    this.#changeSet = null;
  }

  async applyShared(): Promise<void> {
    const changeSet = this.#changeSet;
    if (changeSet === null) return;
    const status = async (): Promise<string> => {
      const found = await unlessAbsent(
        this.#api.call("cloudformation", "DescribeChangeSet", changeSet),
      );
      return found === null ? "" : textAt(found, "ExecutionStatus");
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
    await this.#api.call("cloudformation", "ExecuteChangeSet", {
      ...changeSet,
      ClientRequestToken,
    });
    this.#changeSet = null;
    // The stack's status can still be that of the previous update.
    await this.#api.until("the stack update", STACK_MS_MAX, async () =>
      /^(AVAILABLE|EXECUTE_IN_PROGRESS)$/.test(await status()) ? undefined : true,
    );
    const stack = await this.#stack();
    if (stack !== null && textAt(stack, "StackStatus") === "UPDATE_COMPLETE") return;
    throw this.#stackFailure("update");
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
    return { id: textAt(stack, "StackId"), volumes, buckets: idsOf(BUCKET) };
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
      await this.#api.call("cloudformation", "DeleteStack", { StackName: id });
      if ((await this.#stack(id)) !== null) throw this.#stackFailure("delete");
    }
    for (const volume of data ? volumes : []) await deleteVolume(this.#api, volume);
    for (const bucket of backups ? buckets : []) await deleteBucket(this.#api, bucket);
    if (stack !== undefined && backups)
      this.#project.saveProgress({ stack: { ...stack, buckets: [] } });
    const names = [`${this.#project.choices.cluster}-node*-data`, `${this.#stackName}/*`];
    return [
      ...(await volumesNamed(this.#api, names)),
      ...(backups ? [] : buckets).map((bucket) => `backups ${bucket}`),
    ];
  }
}
