/** The options with which `patch` delivers software to a machine. */
import { InvalidArgumentError } from "commander";
import type { PatchRequest } from "#model/contract/jobs/jobs.ts";
import { PackageSpec, SCRIPT_CHARS_MAX } from "#model/contract/jobs/patching.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { readInputFile } from "../shared/read-input-file.ts";
import { plain } from "../shared/terminal.ts";

export type DeliveryOptions = {
  readonly machine?: string;
  readonly package?: string[];
  readonly script?: string;
};

export function collectPackage(text: string, earlier: readonly string[] = []): string[] {
  if (PackageSpec.safeParse(text).success) return [...earlier, text];
  throw new InvalidArgumentError(
    "Use a package of the machine's repositories, such as shop or shop=2.1.",
  );
}

async function readScript(file: string): Promise<string> {
  const text = new TextDecoder().decode(await readInputFile(file)).replaceAll("\r\n", "\n");
  const refuse = (cause: string, remedy = ""): CliError =>
    new CliError(EXIT.usage, plain(`${file} ${cause}`), remedy);
  if (text.trim() === "") throw refuse("is empty");
  if (/[\0\uFFFD]/u.test(text)) throw refuse("is not text in UTF-8");
  if (text.length > SCRIPT_CHARS_MAX)
    throw refuse(
      `has more than ${SCRIPT_CHARS_MAX} characters`,
      "deliver larger files in a package",
    );
  return text;
}

export async function deliveryOf(
  options: DeliveryOptions,
): Promise<Pick<PatchRequest, "module" | "packages" | "script">> {
  const { machine: module, package: packages, script } = options;
  if (module === undefined && (packages ?? script) !== undefined)
    throw new CliError(EXIT.usage, "--package and --script need --machine MODULE");
  return { module, packages, script: script === undefined ? undefined : await readScript(script) };
}
