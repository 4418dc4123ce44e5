/**
 * The short hashes of settings that an export writes into a fleet file. Users keep these files, so
 * the format must stay readable: `v1:`, then ten characters for each setting, of which five are the
 * digest of its key and five the digest of its value.
 */
import { hash } from "node:crypto";
import type { Path } from "./yaml-tree.ts";

const PREFIX = "v1:";
const DIGEST_LENGTH = 5;
export const FINGERPRINTS_PATTERN = /^v1:(?:[\w-]{10})*$/;

export type Setting = { readonly key: Path; readonly value: unknown };
export type SettingChange = "added" | "removed" | "changed";

const digest = (value: unknown): string =>
  hash("sha256", JSON.stringify(value), "base64url").slice(0, DIGEST_LENGTH);

export const formatFingerprints = (settings: readonly Setting[]): string =>
  PREFIX + settings.map(({ key, value }) => digest(key) + digest(value)).join("");

export class Fingerprints {
  /** The digest of each value, by the digest of its key. */
  readonly #digests = new Map<string, string>();

  /** `text` must match {@link FINGERPRINTS_PATTERN}. */
  constructor(text: string) {
    for (let at = PREFIX.length; at < text.length; at += 2 * DIGEST_LENGTH) {
      const valueAt = at + DIGEST_LENGTH;
      this.#digests.set(text.slice(at, valueAt), text.slice(valueAt, valueAt + DIGEST_LENGTH));
    }
  }

  has(key: Path): boolean {
    return this.#digests.has(digest(key));
  }

  /** How a setting differs from its fingerprint; null if it does not. An absent value is undefined. */
  changeOf({ key, value }: Setting): SettingChange | null {
    const recorded = this.#digests.get(digest(key));
    if (recorded === undefined) return value === undefined ? null : "added";
    if (value === undefined) return "removed";
    return recorded === digest(value) ? null : "changed";
  }
}
