/** Uses the kernel's socket table to distinguish a server with no free worker from a hung one. */
import { socketsOnPort, TCP_ESTABLISHED, TCP_LISTEN } from "../../platform/proc/network.ts";

/** A server that hangs may still hold an idle connection or two. */
const CLIENTS_MIN = 4;

/**
 * True if connections wait to be accepted on a local port, while the server holds others whose
 * requests it has read. A hung server leaves requests unread, and its clients disconnect.
 */
export async function isSaturated(port: number): Promise<boolean> {
  const sockets = await socketsOnPort(port);
  const hasBacklog = sockets.some(({ state, hasInput }) => state === TCP_LISTEN && hasInput);
  const clients = sockets.filter(
    ({ state, inode, hasInput }) => state === TCP_ESTABLISHED && inode !== 0 && !hasInput,
  );
  return hasBacklog && clients.length >= CLIENTS_MIN;
}
