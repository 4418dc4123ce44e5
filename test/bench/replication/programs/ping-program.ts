/**
 * Measures TCP round trips with non-blocking sockets and poll(2), like the data thread.
 *
 * Server: `node ping-program.ts answer HOST PORT`
 * Client: `node ping-program.ts ask HOST PORT OUTSTANDING SECONDS` prints {"microseconds"}.
 *
 * A request is a 4 KiB write plus its frame header, and a response is 16 bytes. OUTSTANDING
 * requests are in flight on one connection, to model concurrent writers.
 */
import { ERRNO } from "../../../../node-agent/platform/linux/errno.ts";
import { close } from "../../../../node-agent/platform/linux/file.ts";
import { POLLIN, POLLOUT, PollSet } from "../../../../node-agent/platform/linux/poll.ts";
import {
  acceptFrom,
  connectError,
  connectTo,
  listenOn,
  receive,
  send,
  tuneConnection,
} from "../../../../node-agent/platform/linux/socket.ts";

const REQUEST_BYTES = 4096 + 32;
const RESPONSE_BYTES = 16;
const USER_TIMEOUT_MS = 5000;
const WAIT_MS = 1000;

const set = new PollSet(1);

function wait(fd: number, events: number): void {
  set.set(0, fd, events);
  set.wait(WAIT_MS);
}

/** Returns false if the connection is closed. */
function sendAll(fd: number, data: Uint8Array): boolean {
  for (let at = 0; at < data.length;) {
    const sent = send(fd, data.subarray(at));
    if (sent === -ERRNO.EAGAIN) wait(fd, POLLOUT);
    else if (sent < 0) return false;
    else at += sent;
  }
  return true;
}

/** Returns the number of bytes received, or 0 if the connection is closed. */
function receiveSome(fd: number, into: Uint8Array): number {
  for (;;) {
    const received = receive(fd, into, into.length, 0);
    if (received !== -ERRNO.EAGAIN) return Math.max(0, received);
    wait(fd, POLLIN);
  }
}

function runServer(host: string, port: number): void {
  const listener = listenOn(host, port);
  if (listener < 0) throw new Error(`listen: ${listener}`);
  console.log("ready");
  const bytes = new Uint8Array(1024 * 1024);
  for (;;) {
    wait(listener, POLLIN);
    const fd = acceptFrom(listener);
    if (fd < 0) continue;
    tuneConnection(fd, USER_TIMEOUT_MS);
    for (let buffered = 0; ;) {
      const received = receiveSome(fd, bytes);
      if (received === 0) break;
      buffered += received;
      const requests = Math.floor(buffered / REQUEST_BYTES);
      buffered -= requests * REQUEST_BYTES;
      if (requests > 0 && !sendAll(fd, new Uint8Array(requests * RESPONSE_BYTES))) break;
    }
    close(fd);
  }
}

function runClient(host: string, port: number, outstanding: number, seconds: number): void {
  const fd = connectTo(host, port);
  if (fd < 0) throw new Error(`connect: ${fd}`);
  wait(fd, POLLOUT);
  const error = connectError(fd);
  if (error < 0) throw new Error(`connect: ${error}`);
  tuneConnection(fd, USER_TIMEOUT_MS);
  const request = new Uint8Array(REQUEST_BYTES);
  const responses = new Uint8Array(outstanding * RESPONSE_BYTES);
  const startMs = performance.now();
  for (let index = 0; index < outstanding; index += 1) sendAll(fd, request);
  let count = 0;
  for (let buffered = 0; performance.now() - startMs < seconds * 1000;) {
    const received = receiveSome(fd, responses);
    if (received === 0) throw new Error("the other end closed");
    buffered += received;
    for (; buffered >= RESPONSE_BYTES; buffered -= RESPONSE_BYTES) {
      count += 1;
      sendAll(fd, request);
    }
  }
  const microseconds = ((performance.now() - startMs) * 1000 * outstanding) / count;
  console.log(JSON.stringify({ microseconds }));
  close(fd);
}

const [verb = "", host = "", port = "", outstanding = "1", seconds = "1"] = process.argv.slice(2);
if (verb === "answer") runServer(host, Number(port));
else runClient(host, Number(port), Number(outstanding), Number(seconds));
