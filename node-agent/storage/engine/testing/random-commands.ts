/** Random shell commands over a few names, so that names are often reused. */
import * as fc from "fast-check";

const directory = fc.constantFrom("d", "e", "f", "d/g");
const name = fc.constantFrom("a", "b", "c");
const file = fc.oneof(
  name,
  fc.tuple(directory, name).map((parts) => parts.join("/")),
);
const text = fc.nat().map(String);

const command = fc.oneof(
  fc.tuple(text, file).map(([line, to]) => `echo ${line} > ${to}`),
  fc.tuple(text, file).map(([line, to]) => `echo ${line} 1<> ${to}`),
  fc.tuple(text, file).map(([line, to]) => `rm ${to}; echo ${line} > ${to}`),
  file.map((path) => `rm ${path}`),
  fc.tuple(file, file).map(([from, to]) => `mv ${from} ${to}`),
  fc.tuple(file, file).map(([from, to]) => `ln ${from} ${to}`),
  fc.tuple(fc.constantFrom(600, 640), file).map(([mode, path]) => `chmod ${mode} ${path}`),
  directory.map((path) => `mkdir ${path}`),
  directory.map((path) => `rm -r ${path}`),
  fc.tuple(directory, directory).map(([from, to]) => `mv -T ${from} ${to}`),
);

/** Commands may fail; the script goes on. */
export const randomCommands = async (seed: number, count: number): Promise<string> =>
  (await fc.sample(command, { seed, numRuns: count })).join("\n");
