import { randomUUID } from "node:crypto";
import { pointerAt, Win32Error, wideText, win32 } from "./library.ts";
import { parseSmbios } from "./smbios.ts";

const getFirmwareTable = win32(
  "kernel32",
  "uint32 GetSystemFirmwareTable(uint32, uint32, void *, uint32)",
);
const createKey = win32(
  "advapi32",
  "int RegCreateKeyExW(intptr_t, str16, uint32, void *, uint32, uint32, void *, void *, void *)",
);
const queryValue = win32(
  "advapi32",
  "int RegQueryValueExW(intptr_t, str16, void *, void *, void *, void *)",
);
const setValue = win32(
  "advapi32",
  "int RegSetValueExW(intptr_t, str16, uint32, uint32, void *, uint32)",
);
const closeKey = win32("advapi32", "int RegCloseKey(intptr_t)");

/** "RSMB". Its table follows a RawSMBIOSData header. */
const SMBIOS_PROVIDER = 0x52534d42;
const SMBIOS_HEADER_BYTES = 8;
const HKEY_LOCAL_MACHINE = 0x80000002 | 0;
const REG_OPTION_VOLATILE = 1;
/** KEY_QUERY_VALUE and KEY_SET_VALUE. */
const KEY_ACCESS = 3;
const REG_SZ = 1;

export function readFirmware(field: string): string {
  const table = Buffer.alloc(getFirmwareTable(SMBIOS_PROVIDER, 0, null, 0));
  if (table.length > 0) getFirmwareTable(SMBIOS_PROVIDER, 0, table, table.length);
  return parseSmbios(table.subarray(SMBIOS_HEADER_BYTES)).get(field) ?? "";
}

/** Kept in a volatile registry key, which Windows discards at shutdown. */
export function bootId(): string {
  const opened = Buffer.alloc(8);
  const name = "SOFTWARE\\MirrorfarmBoot";
  const options = [REG_OPTION_VOLATILE, KEY_ACCESS];
  const status = createKey(HKEY_LOCAL_MACHINE, name, 0, null, ...options, null, opened, null);
  if (status !== 0) throw new Win32Error(`open HKLM\\${name}`, status);
  const key = pointerAt(opened);
  try {
    const id = Buffer.from(`${randomUUID()}\0`, "utf16le");
    const size = new Uint8Array(Uint32Array.of(id.length).buffer);
    if (queryValue(key, "Id", null, null, id, size) === 0) return wideText(id);
    const written = setValue(key, "Id", 0, REG_SZ, id, id.length);
    if (written !== 0) throw new Win32Error(`write HKLM\\${name}`, written);
    return wideText(id);
  } finally {
    closeKey(key);
  }
}
