/** `mirrorfarm/cdk`: the constructs for a user's own CDK app. */
import { Annotations, type StackProps } from "aws-cdk-lib";
import type { Construct } from "constructs";
import type * as z from "zod/mini";
import type { Assets } from "../../packaging/lambda/deployment-assets.ts";
import { ControlPlaneStack as BaseStack } from "../control-plane-stack.ts";
import { type Deployment, judgeDeployment } from "../deployment.ts";
import { packagedAssets } from "./packaged-assets.ts";

export type { ClusterAddress } from "../cluster/addresses.ts";
export * from "../cluster/mirrorfarm-addresses.ts";
export * from "../cluster/mirrorfarm-cluster.ts";
export type { ControlPlaneFacts } from "../cluster/user-data.ts";

export interface ControlPlaneStackProps extends StackProps {
  /** The settings of `deployment.json`. */
  readonly deployment?: z.input<typeof Deployment>;
  /** @default the functions, console and agent of this package */
  readonly assets?: Assets;
  /**
   * With `replicated`, adds the stack that votes in the second Region. The app then needs
   * `cdk deploy --all`, and that Region must be bootstrapped.
   * @default false
   */
  readonly secondRegionStack?: boolean;
}

export class ControlPlaneStack extends BaseStack {
  constructor(scope: Construct, id: string, props: ControlPlaneStackProps = {}) {
    const deployment = judgeDeployment(props.deployment ?? {}, `deployment of stack ${id}`);
    super(scope, id, {
      ...props,
      env: { ...props.env, region: deployment.region ?? props.env?.region },
      deployment,
      assets: props.assets ?? packagedAssets(deployment),
      secondRegionStack: props.secondRegionStack ?? false,
    });
    if (props.secondRegionStack && deployment.replicated === undefined) {
      throw new Error(`stack ${id}: secondRegionStack needs "replicated" in the deployment`);
    }
    if (props.secondRegionStack === undefined && deployment.replicated !== undefined) {
      // A warning would fail `cdk deploy --strict`.
      Annotations.of(this).addInfoV2(
        "mirrorfarm:secondRegionStack",
        "The table is replicated, but only this Region votes. To survive its outage, set secondRegionStack: true and run cdk deploy --all.",
      );
    }
  }
}
