import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { ModuleTemplate } from "#model/contract/cluster/drafts.ts";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import { Templates } from "#model/module-file/templates.ts";
import { CliError, EXIT } from "../shared/exit.ts";

export { TEMPLATE_PATH, templateMark } from "#model/module-file/templates.ts";

const FOLDER = join(import.meta.dirname, "../../modules");

const templates = new Templates((path) =>
  existsSync(join(FOLDER, path)) ? readFileSync(join(FOLDER, path), "utf8") : undefined,
);

export const listTemplates = (): ModuleTemplate[] => templates.list();
export const templateFiles = (template: ModuleTemplate): ModuleFiles => templates.files(template);

export function findTemplate(name: string): ModuleTemplate {
  const found = templates.find(name);
  if (found.ok) return found.value;
  throw new CliError(EXIT.notFound, found.error);
}
