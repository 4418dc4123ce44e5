/** The interface between the agent and the work that it does beside running modules. */

import type { AgentCapability } from "#model/contract/agent/capabilities.ts";
import type { NodeOrder, NodeRequest, Question } from "#model/contract/agent/node-queries.ts";
import type { ModuleReport, NodeReport } from "#model/contract/agent/report.ts";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { HostedModule } from "../modules/lifecycle/hosted-module.ts";

/** A handler's result is the query's answer. An exception fails the query. */
export type Handlers<Request extends NodeRequest> = {
  readonly [Kind in Request["kind"]]?: (request: Extract<Request, { kind: Kind }>) => unknown;
};

export interface NodeTask {
  readonly capabilities?: readonly AgentCapability[];
  /** Read-only requests from the control plane, unlike `orders`. */
  readonly questions?: Handlers<Question>;
  readonly orders?: Handlers<NodeOrder>;
  /** Called once, after the agent has opened its modules. */
  start?(): void;
  /** Called with every configuration, before its modules are opened. */
  configure?(configuration: NodeConfiguration): void;
  /** Called after a removed module's `deconfig`. The node reports the module until this ends. */
  uninstall?(moduleId: string): Promise<void>;
  /** The fields to add to a module's report, or to replace in it. */
  moduleReport?(report: ModuleReport, module: HostedModule): Partial<ModuleReport>;
  nodeReport?(report: NodeReport): Partial<NodeReport>;
  /** The kind of job that the task is working on. Automatic switchovers wait for it. */
  runningJob?(): string | null;
  /** Changes with every file that the module's start could read. Null if that is unknown. */
  inputStamp?(module: HostedModule): Promise<string | null>;
}
