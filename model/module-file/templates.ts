import { Buffer } from "node:buffer";
import * as z from "zod/mini";
import { ModuleTemplate } from "../contract/cluster/drafts.ts";
import { didYouMean, quote } from "../module/problem.ts";
import { err, ok, type Result } from "../shared/result.ts";
import { PARTS_FOLDER } from "./application-users.ts";
import { withCommonSettings } from "./common-settings.ts";
import { CONFIGURATION_PATH, type ModuleFile, type ModuleFiles } from "./module-files.ts";

/** Holds the name of the template that a module was created from. */
export const TEMPLATE_PATH = "conf/template";

/** The text of a file in `modules/`, by its relative path. */
export type ReadTemplateFile = (path: string) => string | undefined;

/** The action of units.sh that each script calls. */
const COMMON_SCRIPTS = {
  confcheck: "check",
  startcheck: "startcheck",
  prestart: "prestart",
  deconfig: "deconfig",
};
const SCRIPTS = {
  mirror: { ...COMMON_SCRIPTS, start_prim: "start", stop_prim: "stop" },
  farm: { ...COMMON_SCRIPTS, start_both: "start", stop_both: "stop" },
};
/** The `mirror` template applies the hooks of these to the units of a stack. */
const PARTS = ["postgresql", "mariadb", "redis", "nginx", "apache"];
/** A template has those of these scripts that it needs. */
const OWN_SCRIPTS = ["application", "checker"];
/** The agent's program that runs a machine. It takes the same actions as units.sh. */
const MACHINE_RUNTIME = "mirrorfarm-runtime";
const WINDOWS_SCRIPTS = ["bin/confcheck.cmd", "bin/start_both.cmd", "bin/stop_both.cmd"];

const file = (path: string, text: string): ModuleFile => ({
  path,
  mode: path.startsWith("bin/") ? 0o755 : 0o644,
  bytes: Buffer.from(text),
});

export const templateMark = ({ name }: ModuleTemplate): ModuleFile => file(TEMPLATE_PATH, name);

export class Templates {
  readonly #read: ReadTemplateFile;

  constructor(read: ReadTemplateFile) {
    this.#read = read;
  }

  list(): ModuleTemplate[] {
    return z.array(ModuleTemplate).parse(JSON.parse(this.#read("index.json") ?? "null"));
  }

  find(name: string): Result<ModuleTemplate, string> {
    const templates = this.list();
    const template = templates.find((template) => template.name === name);
    if (template !== undefined) return ok(template);
    const names = templates.map((template) => template.name);
    const advice = didYouMean(name, names) || `: use ${names.join(", ")}`;
    return err(`unknown template ${quote(name)}${advice}`);
  }

  files({ name, mode }: ModuleTemplate): ModuleFiles {
    const copy = (path: string, from: string): ModuleFile[] => {
      const text = this.#read(from);
      return text === undefined ? [] : [file(path, text)];
    };
    const configuration = this.#read(`${name}/${CONFIGURATION_PATH}`) ?? "";
    const xml = file(CONFIGURATION_PATH, withCommonSettings(configuration));
    const templateFile = (path: string): ModuleFile[] => copy(path, `${name}/${path}`);
    const windowsScripts = WINDOWS_SCRIPTS.flatMap(templateFile);
    if (windowsScripts.length > 0) return [xml, ...windowsScripts];
    const scripts = (program: string): ModuleFile[] =>
      Object.entries(SCRIPTS[mode]).map(([script, action]) =>
        file(`bin/${script}`, `#!/bin/sh\nexec ${program} ${action} "$@"\n`),
      );
    if (name === "machine") return [xml, ...scripts(MACHINE_RUNTIME)];
    return [
      xml,
      ...OWN_SCRIPTS.flatMap((script) => templateFile(`bin/${script}.sh`)),
      ...(name === "mirror" ? PARTS : []).flatMap((part) =>
        copy(`${PARTS_FOLDER}/${part}.sh`, `${part}/bin/application.sh`),
      ),
      ...copy("bin/units.sh", "units.sh"),
      ...scripts('sh "$SAFEUSERBIN/units.sh"'),
    ];
  }
}
