/**
 * For shell scripts, which call it in a mount namespace of their own:
 * `image-main create IMAGE SIZE | mount IMAGE DIRECTORY | await-release IMAGE`
 */
import { parseDiskSize } from "#model/machine/disk-size.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { createImage, mountImage } from "./image-file.ts";
import { awaitRelease } from "./loop-devices.ts";

const [action, image = "", argument = ""] = process.argv.slice(2);

async function run(): Promise<void> {
  if (action === "mount") return console.log(await mountImage(image, argument));
  if (action === "await-release") return await awaitRelease(image);
  if (action !== "create") throw new Error("usage: image-main create|mount|await-release");
  const bytes = parseDiskSize(argument);
  if (!bytes.ok) throw new Error(bytes.error);
  await createImage(image, bytes.value);
}

try {
  await run();
} catch (error) {
  console.error(describeError(error));
  process.exitCode = 1;
}
