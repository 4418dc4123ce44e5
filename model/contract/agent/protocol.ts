/**
 * Protocol compatibility between releases.
 *
 * One version covers all communication between processes: the peer link, heartbeats, replication,
 * resync, agent to data process, and agent to control plane. A release increments it only for a
 * change that the previous release would misinterpret, not for a new optional field. Each release
 * supports its own version and the previous one, so nodes can be upgraded one at a time and
 * adjacent releases can run together indefinitely.
 */
export type ProtocolRange = { readonly oldest: number; readonly newest: number };

/** This release's range. Version 2 is the first released protocol. */
export const SUPPORTED_PROTOCOLS: ProtocolRange = { oldest: 2, newest: 2 };

/** The newest version that both sides support, or null. */
export function commonProtocol(
  remote: ProtocolRange,
  local: ProtocolRange = SUPPORTED_PROTOCOLS,
): number | null {
  const newest = Math.min(remote.newest, local.newest);
  return newest >= Math.max(remote.oldest, local.oldest) ? newest : null;
}

export const isSupportedProtocol = (protocol: number): boolean =>
  commonProtocol({ oldest: protocol, newest: protocol }) !== null;

/** An error message that names the side to upgrade. */
export function incompatibilityText(peer: string, remote: ProtocolRange): string {
  const isNewer = remote.oldest > SUPPORTED_PROTOCOLS.newest;
  const olderSide = isNewer ? "this installation" : peer;
  const numbers = `its protocol is ${remote.newest}, the local protocol is ${SUPPORTED_PROTOCOLS.newest}`;
  return `${peer} is more than one release ${isNewer ? "newer" : "older"} (${numbers}): upgrade ${olderSide}, one release at a time`;
}

/** Header of an agent's requests to the control plane: `oldest-newest`. */
export const PROTOCOL_HEADER = "mirrorfarm-protocol";

export const protocolRangeText = ({
  oldest,
  newest,
}: ProtocolRange = SUPPORTED_PROTOCOLS): string => `${oldest}-${newest}`;

/** Returns null if the header is malformed. */
export function parseProtocolRange(text: string): ProtocolRange | null {
  const [, oldest, newest] = /^(\d{1,6})-(\d{1,6})$/.exec(text) ?? [];
  return newest === undefined ? null : { oldest: Number(oldest), newest: Number(newest) };
}
