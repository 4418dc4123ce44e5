import * as z from "zod/mini";

/** Relative, without `..`: unpacking the archive must not write outside its folder. */
const ArchivePath = z.string().check(
  z.maxLength(1_000),
  z.refine((path) => path.split("/").every((part) => /^(?!\.\.?$)[^\\:\p{Cc}]+$/u.test(part))),
);

export const SupportFile = z.object({ path: ArchivePath, text: z.string() });
export type SupportFile = z.infer<typeof SupportFile>;

/** One node's part of a support archive, with secrets already removed. */
export const NodeSnapshot = z.object({
  files: z.array(SupportFile).check(z.maxLength(20_000)),
  /** What was shortened or left out, and why. */
  notes: z.array(z.string()),
});
export type NodeSnapshot = z.infer<typeof NodeSnapshot>;

/** Response header: the nodes that are missing from the archive, separated by commas. */
export const MISSING_NODES_HEADER = "mirrorfarm-missing-nodes";

export const isArchivePath = (path: string): boolean => ArchivePath.safeParse(path).success;
