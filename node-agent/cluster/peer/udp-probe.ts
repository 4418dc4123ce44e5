/** The datagram with which `node check` tells an open UDP port from a filtered one. */
import type { RemoteInfo, Socket } from "node:dgram";

export const UDP_PROBE: Buffer = Buffer.from("?");

/** Answers the probes that arrive on a socket, and passes every other datagram on. */
export function receiveDatagrams(
  socket: Socket,
  receive: (datagram: Buffer, from: string) => void,
): void {
  socket.on("message", (datagram: Buffer, { address, port }: RemoteInfo) => {
    if (!datagram.equals(UDP_PROBE)) receive(datagram, address);
    // A send to port 0 throws.
    else if (port !== 0) socket.send("!", port, address, () => undefined);
  });
}
