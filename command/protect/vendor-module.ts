/** Saves a plan as a module for other clusters, without the values that belong to this one. */

import type { ProtectionPlan } from "#model/contract/protect/protect.ts";
import { newModuleValues } from "#model/health/probe-setting.ts";
import { CONFIGURATION_PATH } from "#model/module-file/module-files.ts";
import { parametersOf, textOf, withText } from "#model/module-file/module-parameters.ts";
import { saveNew, validated } from "../module/module-authoring.ts";
import { findTemplate, templateFiles } from "../module/module-templates.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";

const SITE_NAMES = ["hostname", "network"];
const SITE_TYPES = ["address", "secret"];

export async function writeVendorModule(
  session: Session,
  plan: ProtectionPlan,
  path: string,
): Promise<void> {
  const files = templateFiles(findTemplate(plan.template));
  const parameters = parametersOf(files);
  const values = new Map([...newModuleValues(parameters), ...Object.entries(plan.values)]);
  const siteValues = parameters
    .filter(({ name, type }) => SITE_NAMES.includes(name) || SITE_TYPES.includes(type))
    .map(({ name }) => ({ name, value: values.get(name) ?? "" }));
  let xml = textOf(files, CONFIGURATION_PATH);
  for (const { name, value } of siteValues) {
    values.delete(name);
    if (value === "") continue;
    // The application needed this value here, so an installation must not omit it silently.
    xml = xml.replace(new RegExp(`(<parameter name="${name}"[^>]*?) default=""`, "u"), "$1");
    for (const [other, text] of values) {
      if (text.includes(value) && name !== "network")
        session.terminal.err(plain(`warning: ${other} contains this cluster's ${name}, ${value}`));
    }
  }
  const source = withText(files, CONFIGURATION_PATH, xml);
  await saveNew(session, path, await validated(session, source, { set: values }));
  const required = parametersOf(source)
    .filter((parameter) => parameter.default === null && !values.has(parameter.name))
    .map(({ name }) => ` --set ${name}=VALUE`);
  const command = `mirrorfarm module install ${path}${required.join("")} --data-from NODE`;
  session.terminal.err(plain(`Install it with: ${command}`));
}
