/** The server's end of the connection that source-listener.ts accepts. */
import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import { keyOf, type Pairing, TLS_SETTINGS } from "./pairing.ts";

const CONNECT_MS_MAX = 2_000;
const HANDSHAKE_MS_MAX = 30_000;

export async function dialNode(pairing: Pairing, host: string, port: number): Promise<TLSSocket> {
  const socket = connectTcp({ host, port, localAddress: pairing.address, noDelay: true });
  socket.on("error", () => undefined);
  try {
    await once(socket, "connect", { signal: AbortSignal.timeout(CONNECT_MS_MAX) });
    // It trusts no certificate, so only a node that has the key completes the handshake.
    const secure = connect({
      ...TLS_SETTINGS,
      socket,
      ca: [],
      rejectUnauthorized: true,
      checkServerIdentity: () => undefined,
      pskCallback: () => ({ identity: pairing.address, psk: keyOf(pairing) }),
    });
    secure.on("error", () => undefined);
    await once(secure, "secureConnect", { signal: AbortSignal.timeout(HANDSHAKE_MS_MAX) });
    return secure;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
