/** The secret that a server shares with the node into which it moves, and what each derives from it. */
import { createHmac } from "node:crypto";
import type { Signal } from "#model/machine/adoption/source-watch.ts";

export type Pairing = { readonly address: string; readonly token: string };

const MAC_BYTES = 6;

const derive = ({ token }: Pairing, use: string): Buffer =>
  createHmac("sha256", token).update(use).digest();

/** Neither end has a certificate, so the key alone authenticates both. */
export const TLS_SETTINGS = {
  minVersion: "TLSv1.3",
  ciphers: "TLS_AES_128_GCM_SHA256",
} as const;

export const keyOf = (pairing: Pairing): Buffer => derive(pairing, "connection");

export const publicIdOf = (pairing: Pairing): string => derive(pairing, "id").toString("hex", 0, 8);

/** A signal travels as the target's MAC address in an ARP probe, which every network passes. */
export const codeOf = (pairing: Pairing, signal: Signal): Buffer =>
  derive(pairing, signal).subarray(0, MAC_BYTES);
