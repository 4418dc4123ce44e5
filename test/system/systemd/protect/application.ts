/**
 * A row of the table: how an administrator runs an application on one plain machine. A row names
 * no path for Mirrorfarm, which must find the application's files by itself.
 *
 * All scripts are Bash, run as root in the home directory, and get these variables:
 * `ADDRESS` of the server, the number of the latest `RECORD`, and the current value of the `SETTING`.
 */
export type Application = {
  /** The nodes boot from a minimal Debian instead of the host's root, which may have the packages. */
  readonly isMinimal?: boolean;
  /** Debian packages. Their services start, as they do on Debian. */
  readonly packages: readonly string[];
  /** For both nodes, before the packages: adds what a host made from a container image lacks. */
  readonly prepare?: string;
  readonly clientPackages?: readonly string[];
  /** Each node gets a data disk here. */
  readonly mountPoint?: string;
  /** Installs software that is not packaged, such as a unit file or an image. */
  readonly install?: string;
  /**
   * For node1: configures and starts the application. The client's credentials go into `~/client`,
   * which is copied to the client's home, and to node2 for `change`.
   */
  readonly setUp: string;
  readonly setUpClient?: string;
  /** The arguments of `mirrorfarm protect`. */
  readonly units: readonly string[];
  /** Each matches the command line of a process that runs only on the serving node. */
  readonly processes: readonly RegExp[];
  /** Units of the node itself, which must keep running on both nodes. */
  readonly nodeUnits?: readonly string[];
  /** It gets a ready template, which keeps the nodes' host names and replicates this configuration. */
  readonly readyConfiguration?: string;
  /** A path of another user, which the plan must list only as a difference between the nodes. */
  readonly notReplicated?: string;
  /** For the serving node: succeeds only if a ready template's setting applies to a part of the stack. */
  readonly isTuned?: string;
  /** For the client: stores `RECORD`, and succeeds only if the application acknowledges it. */
  readonly write: string;
  /** For the client: prints the numbers of all records. */
  readonly read: string;
  /** For the serving node: changes a password or another setting to `SETTING`. */
  readonly change: string;
  /** Whether `change` is one command that finds the application by its host name. */
  readonly changeNeedsHostName?: boolean;
  /** For the client: succeeds only if `SETTING` is in effect. */
  readonly verify: string;
  /** The records that a plain machine keeps through a power cut: all, or those that the kernel has written back. */
  readonly keeps: "acknowledged" | "written back";
  /** For the serving node, if the application holds records in memory: returns once `RECORD` is in a file. */
  readonly save?: string;
  /** A new release: `install` runs on the serving node after the packages, and `verify` on the client. */
  readonly release?: {
    readonly packages: readonly string[];
    readonly install: string;
    readonly verify: string;
  };
};

/** Shell: writes a file. The shell expands variables in the lines. */
export const writeFile = (path: string, ...lines: readonly string[]): string =>
  `cat >${path} <<END\n${lines.join("\n")}\nEND`;
