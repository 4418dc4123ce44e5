/** What each node must report before a plan can be completed. */
import {
  type Inspection,
  SURVEY_ITEMS_MAX,
  type Survey,
  type SurveyQuestion,
} from "../../contract/protect/inspection.ts";
import { servedUsers } from "./plan-accounts.ts";
import type { Selection } from "./select-paths.ts";

export function primaryQuestion(inspection: Inspection, { paths }: Selection): SurveyQuestion {
  const keysOf = (kind: "uid" | "gid"): string[] =>
    inspection.accounts.filter((account) => account.kind === kind).map(({ key }) => key);
  const terms = inspection.needs?.jobTerms;
  return {
    kind: "survey",
    // The ids in a volume are those of the container's image, whatever their names on the host.
    paths: paths.slice(0, SURVEY_ITEMS_MAX).map(({ path, sources }) => ({
      path,
      hasOwners: !sources.includes("volume") && !inspection.docker?.stores.includes(path),
    })),
    units: inspection.units.map(({ unit }) => unit),
    packages: [],
    programs: [],
    images: inspection.images,
    users: [...keysOf("uid"), ...servedUsers(inspection)],
    groups: keysOf("gid"),
    jobTerms: terms && { ...terms, paths: [...terms.paths, ...paths.map(({ path }) => path)] },
  };
}

/** Asks for each account by name and by id, to find both a different id and a taken one. */
export function standbyQuestion(
  inspection: Inspection,
  selection: Selection,
  primary: Survey,
): SurveyQuestion {
  const question = primaryQuestion(inspection, selection);
  const keysOf = (accounts: Survey["groups"]): string[] =>
    accounts.flatMap(({ name, id }) => [name, String(id)]).slice(0, 4 * SURVEY_ITEMS_MAX);
  return {
    ...question,
    paths: question.paths.map(({ path }) => ({ path, hasOwners: false })),
    packages: inspection.packages.map(({ name }) => name),
    needs: inspection.needs,
    users: keysOf(primary.users),
    groups: keysOf(primary.groups),
  };
}
