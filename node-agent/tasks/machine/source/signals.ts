/** Sends signals to a server that has released its address, and lets that server listen without sending. */
import { networkInterfaces } from "node:os";
import type { Signal } from "#model/machine/adoption/source-watch.ts";
import { chooseInterface } from "../../../modules/vip/choose-interface.ts";
import { addressProbe, holderIn } from "../../../modules/vip/frames.ts";
import { addressBytes, hardwareAddress } from "../../../modules/vip/interfaces.ts";
import { close } from "../../../platform/linux/file.ts";
import {
  interfaceIndex,
  linkAddress,
  MSG_DONTWAIT,
  openSender,
  send,
} from "../../../platform/linux/packet-socket.ts";
import { bindCall, receive } from "../../../platform/linux/socket.ts";
import { checkCall } from "../../../storage/tree/tree.ts";
import { codeOf, type Pairing } from "./pairing.ts";

const ETH_P_ARP = 0x0806;
const CODE_AT = 32;
const FRAME_BYTES_MAX = 128;
/** Per poll. */
const FRAMES_MAX = 10_000;
const SIGNALS = ["return", "switchOff"] as const;

/** A frame may be lost, so repeat it. */
export function sendSignal(pairing: Pairing, signal: Signal): void {
  const name = chooseInterface(pairing.address, false) ?? "";
  const [mac, address] = [
    hardwareAddress(name, networkInterfaces()),
    addressBytes(pairing.address),
  ];
  if (mac === null || address === null) return;
  const frame = addressProbe(mac, address);
  frame.set(codeOf(pairing, signal), CODE_AT);
  const fd = openSender();
  send(fd, interfaceIndex(name), ETH_P_ARP, frame);
  close(fd);
}

export class SignalListener {
  readonly #pairing: Pairing;
  readonly #fd = checkCall(openSender(), "socket");

  constructor(pairing: Pairing, index: number) {
    this.#pairing = pairing;
    const link = linkAddress(index, ETH_P_ARP);
    checkCall(bindCall(this.#fd, link, link.length), "bind");
  }

  close(): void {
    close(this.#fd);
  }

  /** What has arrived since the last call. The socket does not receive this host's own frames. */
  take(): Set<Signal | "holder"> {
    const [heard, frame] = [new Set<Signal | "holder">(), Buffer.alloc(FRAME_BYTES_MAX)];
    const address = addressBytes(this.#pairing.address) ?? new Uint8Array();
    const codes = SIGNALS.map((signal) => [signal, codeOf(this.#pairing, signal)] as const);
    for (let count = 0; count < FRAMES_MAX; count += 1) {
      const length = receive(this.#fd, frame, frame.length, MSG_DONTWAIT);
      if (length <= 0) break;
      if (holderIn(frame.subarray(0, length), address) !== null) heard.add("holder");
      for (const [signal, code] of codes)
        if (code.equals(frame.subarray(CODE_AT, CODE_AT + code.length))) heard.add(signal);
    }
    return heard;
  }
}
