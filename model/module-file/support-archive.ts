import { Buffer } from "node:buffer";
import { ZipFile } from "yazl";
import type { NodeSnapshot, SupportFile } from "../contract/diagnostics/support-archive.ts";
import { assert } from "../shared/assert.ts";
import { utcText } from "../shared/utc-text.ts";

export type ZipEntry = { readonly path: string; readonly content: string | Buffer };

export type SupportContents = {
  readonly atMs: number;
  /** The control plane's files; none in an archive made on a node. */
  readonly files: readonly SupportFile[];
  readonly nodes: readonly { readonly nodeId: string; readonly value: NodeSnapshot }[];
  /** Descriptions of the parts that could not be collected. */
  readonly gaps: readonly string[];
};

export async function writeZip(entries: readonly ZipEntry[]): Promise<Buffer> {
  const zip = new ZipFile();
  for (const { path, content } of entries) {
    zip.addBuffer(Buffer.from(content), path, { mode: 0o100600 });
  }
  zip.end();
  const chunks: Buffer[] = [];
  for await (const chunk of zip.outputStream) {
    assert(Buffer.isBuffer(chunk), "yazl writes bytes");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

export function writeSupportArchive(contents: SupportContents): Promise<Buffer> {
  const files = [
    { path: "README.txt", text: readme(contents) },
    ...contents.files,
    ...contents.nodes.flatMap(({ nodeId, value }) =>
      value.files.map(({ path, text }) => ({ path: `nodes/${nodeId}/${path}`, text })),
    ),
  ];
  return writeZip(files.map(({ path, text }) => ({ path, content: text })));
}

function readme({ atMs, nodes, gaps }: SupportContents): string {
  const notes = nodes.flatMap(({ nodeId, value }) =>
    value.notes.map((note) => `${nodeId}: ${note}`),
  );
  const section = (title: string, items: readonly string[]): string[] =>
    items.length === 0 ? [] : ["", title, ...items.map((item) => `- ${item}`)];
  return [
    `Mirrorfarm support archive, created ${utcText(atMs)}`,
    `Nodes: ${nodes.map(({ nodeId }) => nodeId).join(", ") || "none"}`,
    "",
    "Contains no replicated data and no node keys. Recognized secrets read [redacted].",
    "A secret that a script prints without a name may remain: review the logs before sharing.",
    ...section("Missing:", gaps),
    ...section("Shortened or left out:", notes),
    "",
  ].join("\n");
}
