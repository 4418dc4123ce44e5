/** The emulated clouds that may move the playground's address, and what differs between them. */
import type { ClusterRequest } from "#model/contract/cluster/configuration.ts";
import { systemClock, systemTimers } from "../functions/state/system-ports.ts";
import { AwsCloud } from "./cloud-emulator/aws/aws-cloud.ts";
import * as aws from "./cloud-emulator/aws/two-vms.ts";
import { AzureCloud } from "./cloud-emulator/azure/azure-cloud.ts";
import { startTokenService } from "./cloud-emulator/azure/token-service.ts";
import * as azure from "./cloud-emulator/azure/two-vms.ts";
import type { CloudApi } from "./cloud-emulator/core/cloud-server.ts";
import type { Fabric } from "./cloud-emulator/core/fabric.ts";
import { GcpCloud } from "./cloud-emulator/gcp/gcp-cloud.ts";
import { PROJECT } from "./cloud-emulator/gcp/links.ts";
import { startTokenService as startGoogleTokens } from "./cloud-emulator/gcp/token-service.ts";
import * as gcp from "./cloud-emulator/gcp/two-vms.ts";

export type CloudName = "aws" | "azure" | "gcp";

export interface PlaygroundCloud {
  readonly api: CloudApi;
  /** Environment variables that give the control plane access to the emulator. */
  readonly environment: Readonly<Record<string, string>>;
  /** The virtual IP in the emulated network. */
  readonly address: string;
  /** Node names by the cloud's machine name. */
  readonly nodes: Readonly<Record<string, string>>;
  /** The cluster's address settings for this cloud. */
  settings(
    endpoint: string,
    module: string,
  ): Pick<ClusterRequest, "addressDriver" | "addressSettings">;
  stop(): Promise<void>;
}

const time = { ...systemClock, ...systemTimers };
const interfacesOf = (interfaces: { readonly node1: string; readonly node2: string }) => ({
  node1: { interface: interfaces.node1 },
  node2: { interface: interfaces.node2 },
});

export const CLOUDS: Readonly<Record<CloudName, (fabric: Fabric) => Promise<PlaygroundCloud>>> = {
  /** An Elastic IP. */
  async aws(fabric) {
    const api = new AwsCloud({
      time,
      fabric,
      region: aws.REGION,
      state: aws.AWS_STATE,
      readLagMs: 300,
      routingLagMs: 1_000,
      policy: null,
      passesProbe: () => true,
    });
    return {
      api,
      environment: { AWS_ACCESS_KEY_ID: "PLAYGROUND", AWS_SECRET_ACCESS_KEY: "of-the-playground" },
      address: aws.ELASTIC_IP.address,
      nodes: { [aws.VMS.node1]: "node1", [aws.VMS.node2]: "node2" },
      settings(endpoint, module) {
        const modules = { [module]: { allocation: aws.ELASTIC_IP.allocation } };
        const connection = { region: aws.REGION, endpoint };
        const addressSettings = { ...connection, nodes: interfacesOf(aws.INTERFACES), modules };
        return { addressDriver: "aws-elastic-ip", addressSettings };
      },
      stop: async () => api.stop(),
    };
  },
  /** A public IP. The playground's nodes cannot hold a private address of the cloud. */
  async azure(fabric) {
    const tokens = await startTokenService();
    const api = new AzureCloud({
      time,
      fabric,
      state: azure.AZURE_STATE,
      operationMs: 2_000,
      retryAfterS: 10,
      role: null,
      passesProbe: () => true,
    });
    return {
      api,
      environment: tokens.environment,
      address: azure.PUBLIC_IP.address,
      nodes: { node1: "node1", node2: "node2" },
      settings(endpoint, module) {
        const modules = { [module]: { publicIp: azure.PUBLIC_IP.id } };
        const addressSettings = { endpoint, nodes: interfacesOf(azure.INTERFACES), modules };
        return { addressDriver: "azure-public-ip", addressSettings };
      },
      async stop() {
        api.stop();
        await tokens.stop();
      },
    };
  },
  /** A reserved external address. */
  async gcp(fabric) {
    const tokens = await startGoogleTokens();
    const api = new GcpCloud({
      time,
      fabric,
      state: gcp.GCP_STATE,
      readLagMs: 300,
      routingLagMs: 1_000,
      permissions: null,
      passesProbe: () => true,
    });
    const machineOf = (node: "node1" | "node2") => ({
      zone: gcp.ZONES[node],
      instance: gcp.VMS[node],
    });
    return {
      api,
      environment: tokens.environment,
      address: gcp.EXTERNAL_IP.address,
      nodes: { [gcp.VMS.node1]: "node1", [gcp.VMS.node2]: "node2" },
      settings(endpoint, module) {
        const nodes = { node1: machineOf("node1"), node2: machineOf("node2") };
        const modules = { [module]: { address: gcp.EXTERNAL_IP.name } };
        const addressSettings = { project: PROJECT, endpoint, nodes, modules };
        return { addressDriver: "gcp-access-config", addressSettings };
      },
      async stop() {
        api.stop();
        await tokens.stop();
      },
    };
  },
};
