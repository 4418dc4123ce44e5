/** What the checks of all clouds share. A check that cannot be made is only a warning. */
import ipaddr from "ipaddr.js";
import { describeError } from "#model/shared/describe-error.ts";
import type { Environment } from "../../shared/context.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Choices, Placement } from "../choices.ts";
import type { Settings } from "../settings.ts";

export type Subject = {
  readonly choices: Choices;
  readonly settings: Settings;
  /** The host name or address that the nodes must reach. */
  readonly controlPlane: string;
  readonly environment: Environment;
  /** The quotas' usage then includes the cluster itself. */
  readonly isDeployed?: boolean;
  /** An update that does not replace all VMs. */
  readonly keepsVms?: boolean;
};

/** Selects an account and its credentials. */
export type Login = Pick<Subject, "environment"> & { readonly choices: Pick<Choices, "account"> };

/** `network` is the range of an existing network. */
export type Inspection = { readonly placement: Placement; readonly network?: string };

export type Quota = {
  readonly name: string;
  readonly limit: number;
  readonly used: number;
  readonly needed: number;
};

export class Findings {
  /** Each would fail the deployment, or leave nodes that cannot join. */
  readonly problems: string[] = [];
  readonly warnings: string[] = [];
  readonly #isDeployed: boolean;

  constructor(isDeployed = false) {
    this.#isDeployed = isDeployed;
  }

  /** Null if the check could not be made. */
  async attempt<T>(subject: string, check: () => Promise<T>): Promise<T | null> {
    try {
      return await check();
    } catch (error) {
      this.warnings.push(`cannot check ${subject}: ${describeError(error)}`);
      return null;
    }
  }

  requireQuota({ name, limit, used, needed }: Quota): void {
    if ((this.#isDeployed ? 0 : used) + needed <= limit) return;
    this.problems.push(
      `the quota ${name} is ${limit}, of which ${used} are in use, but the cluster needs ${needed}: request an increase`,
    );
  }

  /** Keeps the preferred zones if they offer the VM size. */
  chooseZones(
    { choices, settings }: Subject,
    offered: readonly string[],
    preferred: readonly string[],
  ): Placement {
    const zones =
      preferred.length > 0 && preferred.every((zone) => offered.includes(zone))
        ? [...preferred]
        : offered.toSorted().slice(0, 2);
    if (zones.length >= 2) return { zones };
    this.problems.push(
      `${choices.region} does not offer ${settings.vmSize} to this account in two zones: choose another --vm-size or --region`,
    );
    return {};
  }
}

/** False for a host name. */
export const contains = (range: string, host: string): boolean =>
  ipaddr.IPv4.isValidFourPartDecimal(host) &&
  ipaddr.IPv4.isValidCIDR(range) &&
  ipaddr.IPv4.parse(host).match(ipaddr.IPv4.parseCIDR(range));

export const invalidSubnets = (problem: string): CliError =>
  new CliError(EXIT.usage, `invalid --subnets: ${problem}`);

/** The project cannot be written without these facts, so a failure is no warning. */
export const cannotReadSubnets = (error: unknown): never => {
  if (error instanceof CliError) throw error;
  throw new CliError(
    EXIT.failed,
    `cannot read the network of --subnets: ${describeError(error)}`,
    "check the names, the region and your cloud credentials",
  );
};
