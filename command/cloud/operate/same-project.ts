/**
 * A cluster's resources are named after it. An old copy of a project would therefore change or
 * delete those of a later cluster with the same name.
 */
import * as z from "zod/mini";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import { CHOICES_FILE, readProjectFile } from "../project-files.ts";
import { nullIfMissing } from "../register-cluster.ts";
import type { Project } from "./project.ts";
import { DAMAGED_COPY, filesIn } from "./project-copy.ts";

/** A project of release 0.3.0 has no id. */
const Identity = z.partial(
  z.object({ projectId: z.string(), cloud: z.string(), account: z.string() }),
);
const identityIn = (text: string | null | undefined): z.infer<typeof Identity> =>
  Identity.safeParse(parseJson(text ?? "")).data ?? {};

export async function requireSameProject(project: Project): Promise<void> {
  const { session, directory, choices } = project;
  const copy = await nullIfMissing(session.api().call(cloudApi.getProject));
  if (copy === null) return;
  const files = filesIn(copy.content);
  if (files === null) {
    // Other commands also compare the project's machines with the cluster's, and then store a new copy.
    if (project.progress.isUnregistered !== true)
      return session.terminal.err(`warning: ${DAMAGED_COPY}`);
    throw new CliError(
      EXIT.conflict,
      `${DAMAGED_COPY}, so ${directory} may name the resources of the present cluster ${choices.cluster}`,
      "run mirrorfarm cluster update in that cluster's project, then repeat this command",
    );
  }
  const own = identityIn(readProjectFile(directory, CHOICES_FILE));
  const current = identityIn(files[CHOICES_FILE]);
  if (own.projectId === current.projectId) return;
  // What a destroyed cluster has left has ids of its own on AWS, and in any other account or cloud.
  const sharesNames =
    own.cloud !== "aws" && own.cloud === current.cloud && own.account === current.account;
  if (project.progress.isUnregistered === true && !sharesNames) return;
  throw new CliError(
    EXIT.conflict,
    `${directory} is the project of another cluster named ${choices.cluster}`,
    "use the present cluster's project, which mirrorfarm cluster restore-project can restore",
  );
}
