/**
 * A control plane behind a CDN or gateway presents a publicly issued certificate instead of one
 * from the cluster CA. The cluster CA therefore signs that endpoint's URL. A node that has pinned
 * the CA trusts the public CAs for the signed URL only.
 */
import * as z from "zod/mini";
import { Pem } from "../common.ts";

export const PublicEndpoint = z.object({
  /** `https://NAME` */
  url: z.string().check(z.maxLength(300)),
  caCertificate: Pem,
  /** The CA's signature of {@link publicEndpointStatement}: ECDSA with SHA-256, DER in base64. */
  signature: z.string().check(z.regex(/^[A-Za-z0-9+/=]{64,120}$/)),
});
export type PublicEndpoint = z.infer<typeof PublicEndpoint>;

export const publicEndpointStatement = (url: string): string => `mirrorfarm-web-door-1\n${url}`;
