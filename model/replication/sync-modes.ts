/** The values of `<rfs sync>`, as operators choose among them. docs/reference/durability.md has the details. */

export const SYNC_MODES = ["write", "fsync", "disk"] as const;
export type SyncMode = (typeof SYNC_MODES)[number];

export const SYNC_MODE_TEXTS: Readonly<Record<SyncMode, string>> = {
  write: "each change costs a round trip; a failover keeps every change",
  fsync: "flushes and changes of metadata cost a round trip; a failover can lose unflushed data",
  disk: "mostly flushes cost a round trip; a failover keeps all that one VM keeps through a power cut",
};

export const isSyncMode = (text: unknown): text is SyncMode =>
  SYNC_MODES.some((mode) => mode === text);
