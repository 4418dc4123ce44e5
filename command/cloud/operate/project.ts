/** An existing cloud project, with a session on its cluster. */
import type { Registration } from "#model/contract/cluster/provisioning.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Session } from "../../shared/session.ts";
import type { Choices } from "../choices.ts";
import { ProjectDirectory } from "../project-directory.ts";
import { readChoices } from "../project-files.ts";
import { findRegistrations } from "../stack-outputs.ts";

export type ProjectOptions = { readonly directory?: string | undefined };

export const directoryOf = (name: string, { directory }: ProjectOptions): string =>
  directory ?? `mirrorfarm-${name}`;

export class Project extends ProjectDirectory {
  /** Selects the project's cluster, and prints to standard error. */
  readonly session: Session;
  readonly choices: Choices;

  constructor(session: Session, directory: string, choices: Choices) {
    super(directory, choices.cluster);
    this.session = session.stepIn(choices.cluster);
    this.choices = choices;
  }

  /** Refuses the project of another cluster or control plane. */
  static async open(session: Session, name: string, options: ProjectOptions): Promise<Project> {
    const directory = directoryOf(name, options);
    const choices = readChoices(directory);
    if (choices === null) {
      throw new CliError(
        EXIT.notFound,
        `no project in ${directory}`,
        `name it with --directory, or run mirrorfarm cluster restore-project ${name}`,
      );
    }
    if (choices.cluster !== name)
      throw new CliError(EXIT.conflict, `${directory} belongs to cluster ${choices.cluster}`);
    const project = new Project(session, directory, choices);
    const { caFingerprint } = await project.session.api().call(cloudApi.provisioning);
    if (caFingerprint === project.caFingerprint) return project;
    throw new CliError(
      EXIT.conflict,
      `${directory} belongs to another control plane`,
      `log in there; if you have recovered ${name} on this control plane, save the output of mirrorfarm api GET /v1/provisioning as the project's control-plane.json`,
    );
  }
}

/** Refuses outputs that include another cluster, because the commands act on a whole project. */
export function ownRegistration(
  { choices, directory }: Project,
  outputs: string,
): Registration | null {
  const all = findRegistrations(outputs);
  const other = all.find(({ cluster }) => cluster !== choices.cluster);
  if (other === undefined) return all[0] ?? null;
  throw new CliError(
    EXIT.refused,
    `${directory} also has the resources of cluster ${other.cluster}`,
    "move that cluster to a project of its own",
  );
}
