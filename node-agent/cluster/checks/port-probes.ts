import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, isIPv6 } from "node:net";
import * as z from "zod/mini";
import { UDP_PROBE } from "../peer/udp-probe.ts";

export const PROBE_MS_MAX = 2_000;
/** A datagram can be lost, and Linux limits its ICMP errors to one a second. */
const RESEND_MS = 600;

/** `closed`: the host answered that nothing listens. `blocked`: no TCP answer, or another ICMP error. */
export const PortState = z.enum(["open", "closed", "blocked", "silent"]);
export type PortState = z.infer<typeof PortState>;

export type Route = { readonly localAddress: string; readonly host: string };

const stateAfter = (error: unknown): PortState =>
  error instanceof Error && "code" in error && error.code === "ECONNREFUSED" ? "closed" : "blocked";

export async function probeTcp(
  route: Route | Pick<Route, "host">,
  port: number,
): Promise<PortState> {
  const socket = connect({ ...route, port, signal: AbortSignal.timeout(PROBE_MS_MAX) });
  return await once(socket, "connect")
    .then((): PortState => "open", stateAfter)
    .finally(() => socket.destroy());
}

/** `silent` means filtered, or a listener that does not respond to the probe. */
export function probeUdp({ localAddress, host }: Route, port: number): Promise<PortState> {
  const socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
  let resend: NodeJS.Timeout | undefined;
  return new Promise<PortState>((resolve) => {
    setTimeout(resolve, PROBE_MS_MAX, "silent").unref();
    socket.on("error", (error) => resolve(stateAfter(error)));
    socket.once("connect", () => {
      socket.send(UDP_PROBE);
      resend = setInterval(() => socket.send(UDP_PROBE), RESEND_MS);
    });
    socket.once("message", () => resolve("open"));
    socket.bind(0, localAddress, () => socket.connect(port, host));
  }).finally(() => {
    socket.removeAllListeners("connect");
    clearInterval(resend);
    socket.close();
  });
}
