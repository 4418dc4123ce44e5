/** An HTTPS proxy on the first port that forwards every host to the second port, both on loopback. */
import { createServer } from "node:http";
import { connect } from "node:net";
import { pipeline } from "node:stream";

const [port, serverPort] = process.argv.slice(2).map(Number);

createServer()
  .on("connect", (_request, client) => {
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(client, connect(serverPort ?? 0, "127.0.0.1"), client, () => undefined);
  })
  .listen(port, "127.0.0.1");
