/**
 * Either end of a connection to a gated port, controlled by lines on standard input.
 *
 * `gate-peer.ts server`: `open` and `close` switch the gate of port 8080; `only` or `except`,
 * followed by addresses, sets its scope.
 * `gate-peer.ts client HOST`: `connect` prints "connected" and any error, also a later one; `send`
 * prints the echoed reply.
 */
import { connect, createServer, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { ALL_ADDRESSES, type PortScope } from "#model/module/port-scope.ts";
import { ServiceGate } from "../../node-agent/modules/vip/service-gate.ts";

const PORT = 8080;
const [role, host = ""] = process.argv.slice(2);
const print = (text: string): void => console.log(text);

const codeOf = (error: Error): string => ("code" in error ? String(error.code) : error.message);

function client(): Socket {
  const socket = connect({ host, port: PORT });
  socket.on("connect", () => print("connected"));
  socket.on("error", (error) => print(codeOf(error)));
  return socket.on("data", (data) => print(String(data)));
}

let scope: PortScope = ALL_ADDRESSES;
const gate = new ServiceGate("shop", [PORT, 8443], print, () => scope);
if (role === "server") {
  createServer((socket) => socket.on("error", () => undefined).pipe(socket)).listen(PORT, () =>
    print("listens"),
  );
}
let connection: Socket | undefined;
for await (const line of createInterface({ input: process.stdin })) {
  if (line === "connect") connection = client();
  if (line === "send") connection?.write("echo");
  const [kind, ...addresses] = line.split(" ");
  if (kind === "only" || kind === "except") scope = { kind, addresses };
  if (line === "open") gate.open();
  if (line === "close") gate.close();
}
process.exit(0);
