/**
 * Disk faults reach the serving thread through shared memory, because a deliberately hung thread
 * cannot receive messages.
 */

export const DISK_FAULTS = ["ok", "eio", "slow", "hang"] as const;
/** `eio` fails every call, `slow` delays it, and `hang` blocks it until the next command. */
export type DiskFault =
  { readonly kind: "ok" | "eio" | "hang" } | { readonly kind: "slow"; readonly delayMs: number };

/**
 * One JSON line on the control socket, acknowledged by one line. `lose` discards unflushed writes,
 * like a power cut.
 */
export type DiskCommand = DiskFault | { readonly kind: "lose" | "quit" };

/** Indexes into the shared Int32Array. */
export const SLOT = { fault: 0, delayMs: 1, lose: 2, lost: 3 } as const;
export const SLOT_COUNT = 4;
