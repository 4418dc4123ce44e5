/** Parses SMBIOS structures (DMTF DSP0134) into the fields that Linux shows in /sys/class/dmi/id. */

/** Structure type, and the offset of the string's number in it. */
const STRINGS = {
  bios_vendor: [0, 4],
  bios_version: [0, 5],
  sys_vendor: [1, 4],
  product_name: [1, 5],
  product_version: [1, 6],
  chassis_asset_tag: [3, 8],
} as const;
const SYSTEM_TYPE = 1;
const UUID_OFFSET = 8;
const HEADER_BYTES = 4;

export function parseSmbios(table: Buffer): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  for (let at = 0; at + HEADER_BYTES <= table.length;) {
    const length = table.readUInt8(at + 1);
    const end = table.indexOf("\0\0", at + length, "latin1");
    if (length < HEADER_BYTES || end < 0) break;
    const structure = table.subarray(at, at + length);
    const strings = table.toString("latin1", at + length, end).split("\0");
    for (const [field, [type, offset]] of Object.entries(STRINGS)) {
      const text = strings[(structure[offset] ?? 0) - 1];
      if (structure[0] === type && text !== undefined) fields.set(field, text.trim());
    }
    if (structure[0] === SYSTEM_TYPE && length >= UUID_OFFSET + 16) {
      fields.set("product_uuid", formatUuid(structure.subarray(UUID_OFFSET, UUID_OFFSET + 16)));
    }
    at = end + 2;
  }
  return fields;
}

/** The first three groups are little-endian. */
function formatUuid(bytes: Buffer): string {
  const swapped = (from: number, to: number): string =>
    Buffer.from(bytes.subarray(from, to)).reverse().toString("hex");
  const groups = [swapped(0, 4), swapped(4, 6), swapped(6, 8)];
  return [...groups, bytes.toString("hex", 8, 10), bytes.toString("hex", 10)].join("-");
}
