import type { Registration } from "#model/contract/cluster/provisioning.ts";
import type { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Session } from "../../shared/session.ts";
import { requireSameNodes } from "../register-cluster.ts";
import { Project, type ProjectOptions } from "./project.ts";
import { lockProject } from "./project-lock.ts";
import type { Provider } from "./provider.ts";
import { requireSameProject } from "./same-project.ts";
import { TerraformProvider } from "./terraform.ts";

/** The command has the project to itself until it disposes of the result. */
export async function openProject(
  session: Session,
  name: string,
  options: ProjectOptions,
): Promise<Project & Disposable> {
  const project = await Project.open(session, name, options);
  await requireSameProject(project);
  return Object.assign(project, lockProject(project.directory));
}

export const providerOf = async (project: Project): Promise<Provider> =>
  project.choices.cloud === "aws"
    ? new (await import("./aws.ts")).AwsProvider(project)
    : new TerraformProvider(project);

export type Cluster = {
  readonly provider: Provider;
  readonly registration: Registration;
  readonly snapshot: ClusterSnapshot;
};

/** Checks that the project's resources are those of the registered cluster. */
export async function openCluster(project: Project): Promise<Cluster> {
  const { directory, session, choices } = project;
  project.requireNotDestroyed();
  const snapshot = await session.api().snapshot();
  const provider = await providerOf(project);
  const registration = await provider.registration();
  if (registration === null) {
    throw new CliError(
      EXIT.notFound,
      `${directory} has no deployed resources`,
      choices.cloud === "aws"
        ? "select the cluster's account with AWS_PROFILE"
        : "restore its Terraform state with mirrorfarm cluster restore-project",
    );
  }
  await requireSameNodes(session.api(), registration, snapshot);
  return { provider, registration, snapshot };
}
