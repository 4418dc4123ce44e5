/** Reads one attribute of a module's source. The console has no XML parser. */
import type { ModuleSource } from "../contract/cluster/drafts.ts";

/** The attribute of the first such element, or of the one with this `name`. Null if there is none. */
export function attributeIn(
  { files, parameters, values }: ModuleSource,
  { element, name, attribute }: { element: string; name?: string; attribute: string },
): string | null {
  const xml = files.find(({ path }) => path === "conf/userconfig.xml")?.text ?? "";
  const read = (tag: string, key: string): string | undefined =>
    new RegExp(`\\s${key}\\s*=\\s*(["'])(.*?)\\1`).exec(tag)?.[2];
  const tags = xml.replace(/<!--.*?-->/gs, "").match(new RegExp(`<${element}\\s[^>]*`, "g"));
  const tag = tags?.find((one) => name === undefined || read(one, "name") === name);
  return (
    read(tag ?? "", attribute)?.replace(
      /%(\w+)%/g,
      (reference, key: string) =>
        values[key] ?? parameters.find((one) => one.name === key)?.default ?? reference,
    ) ?? null
  );
}
