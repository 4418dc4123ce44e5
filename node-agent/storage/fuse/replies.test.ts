import { afterAll, afterEach, beforeEach, describe, expect, test } from "vitest";
import { ERRNO } from "../../platform/linux/errno.ts";
import { close, read, write } from "../../platform/linux/file.ts";
import { OPCODE } from "./protocol/opcodes.ts";
import { Reply, Request } from "./protocol/request.ts";
import { Replies } from "./replies.ts";
import { ReplyPipe } from "./reply-pipe.ts";
import { FakeKernel } from "./testing/fake-kernel.ts";

describe("disk errors", () => {
  let kernel: FakeKernel;
  let diskErrors: string[] = [];
  let refused: string[] = [];
  let replies: Replies;
  let request: Request;

  beforeEach(() => {
    kernel = new FakeKernel();
    diskErrors = [];
    refused = [];
    request = new Request();
    const options = {
      device: kernel.device,
      gate: { mayReply: () => true, wasOpen: true, hold: () => undefined },
      onDiskError: (errno: number, operation: string) =>
        void diskErrors.push(`${operation} ${errno}`),
      onRefusedWrite: (_: number, operation: string) => void refused.push(operation),
    };
    replies = new Replies(options, request, new Reply(64));
    replies.role = "primary";
  });
  afterEach(() => {
    close(kernel.device);
    kernel.close();
  });

  const receive = (opcode: number) => {
    kernel.send(opcode, 1, Buffer.alloc(8));
    read(kernel.device, request.bytes, request.bytes.length);
  };

  test("are reported once, and returned to the application each time", () => {
    receive(OPCODE.WRITE);
    replies.fail(-ERRNO.EIO);
    expect(kernel.reply()?.error).toBe(-ERRNO.EIO);
    receive(OPCODE.FSYNC);
    replies.complete(replies.defer(0), -ERRNO.EIO);
    expect(kernel.reply()?.error).toBe(-ERRNO.EIO);
    expect(diskErrors).toEqual([`WRITE ${ERRNO.EIO}`]);
  });

  test("in a deferred reply are reported with that request's opcode", () => {
    receive(OPCODE.FSYNC);
    const syncing = replies.defer(0);
    receive(OPCODE.GETATTR);
    replies.complete(syncing, -ERRNO.EIO);
    expect(diskErrors).toEqual([`FSYNC ${ERRNO.EIO}`]);
  });

  test("do not include a full disk or the caller's errors", () => {
    for (const errno of [ERRNO.ENOSPC, ERRNO.ENOENT, ERRNO.EINVAL, ERRNO.EACCES]) {
      receive(OPCODE.WRITE);
      replies.fail(-errno);
    }
    // ENXIO from lseek(2) means no more data, which ends every sparse copy.
    receive(OPCODE.LSEEK);
    replies.fail(-ERRNO.ENXIO);
    expect(diskErrors).toEqual([]);
  });

  test("include EROFS on a primary, but on a secondary it is a refused write", () => {
    replies.role = "secondary";
    receive(OPCODE.MKDIR);
    replies.fail(-ERRNO.EROFS);
    expect([diskErrors, refused]).toEqual([[], ["MKDIR"]]);
    replies.role = "primary";
    receive(OPCODE.MKDIR);
    replies.fail(-ERRNO.EROFS);
    expect([diskErrors, refused]).toEqual([[`MKDIR ${ERRNO.EROFS}`], ["MKDIR"]]);
  });

  test("do not include the EIO that pending requests get at an unmount", () => {
    receive(OPCODE.WRITE);
    replies.defer(0);
    replies.failAll(-ERRNO.EIO);
    expect(diskErrors).toEqual([]);
  });
});

describe("a reply in a pipe", () => {
  const kernel = new FakeKernel();
  const request = new Request();
  const held: (() => void)[] = [];
  let isGateClosed = false;
  const gate = {
    mayReply: () => !isGateClosed,
    wasOpen: true,
    hold: (reply: () => void) => void held.push(reply),
  };
  const options = {
    device: kernel.device,
    gate,
    onDiskError: () => undefined,
    onRefusedWrite: () => undefined,
  };
  const replies = new Replies(options, request, new Reply(64));
  replies.role = "primary";
  const pipe = ReplyPipe.open(8192);
  afterAll(() => {
    pipe?.close();
    close(kernel.device);
    kernel.close();
  });

  function beginRead(requestedBytes: number) {
    if (pipe === null) throw new Error("no pipe");
    const unique = kernel.send(OPCODE.READ, 1, Buffer.alloc(40));
    read(kernel.device, request.bytes, request.bytes.length);
    const deferred = replies.defer(0);
    pipe.begin(deferred, requestedBytes);
    return { pipe, unique, deferred };
  }

  /** Answers a READ of `requestedBytes` with `content`. */
  const replyFromPipe = (requestedBytes: number, content: string) => {
    const { pipe, unique, deferred } = beginRead(requestedBytes);
    write(pipe.writeEnd, Buffer.from(content), content.length);
    replies.completeFrom(deferred, pipe, content.length);
    pipe.clear();
    return unique;
  };
  const nextReply = () => {
    const reply = kernel.reply();
    return reply === null ? null : [reply.unique, reply.error, reply.payload.toString()];
  };

  test("is shortened if the file has shrunk meanwhile", () => {
    const unique = replyFromPipe(8000, "short");
    expect(nextReply()).toEqual([unique, 0, "short"]);
  });

  test("is held while the node is fenced, and arrives intact afterwards", () => {
    isGateClosed = true;
    const unique = replyFromPipe(4, "late");
    expect([nextReply(), replies.pendingCount]).toEqual([null, 1]);
    isGateClosed = false;
    // Reuse the pipe before the held reply is sent.
    const next = replyFromPipe(4, "next");
    for (const reply of held.splice(0)) reply();
    expect([nextReply(), nextReply()]).toEqual([
      [next, 0, "next"],
      [unique, 0, "late"],
    ]);
  });

  test("becomes EIO, not an end of file, if a failed splice consumed its data", () => {
    const { pipe, unique, deferred } = beginRead(4);
    pipe.clear();
    replies.completeFrom(deferred, pipe, 4);
    expect([nextReply(), replies.pendingCount]).toEqual([[unique, -ERRNO.EIO, ""], 0]);
  });

  test("is dropped when the request was failed meanwhile", () => {
    const { pipe, unique, deferred } = beginRead(4);
    write(pipe.writeEnd, Buffer.from("gone"), 4);
    replies.failAll(-ERRNO.EIO);
    replies.completeFrom(deferred, pipe, 4);
    pipe.clear();
    expect([nextReply(), nextReply()]).toEqual([[unique, -ERRNO.EIO, ""], null]);
    expect(replyFromPipe(3, "new")).toBeGreaterThan(unique);
    expect(nextReply()?.[2]).toBe("new");
  });
});
