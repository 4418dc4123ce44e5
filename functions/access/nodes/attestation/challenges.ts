/**
 * Stateless challenges for attested joins. Each carries its creation time and a MAC, whose key all
 * control plane processes share through the store. Issuing a challenge stores nothing, so
 * unauthenticated callers cannot fill a table.
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import { CHALLENGE_LIFE_MS } from "#model/contract/access/attested-join.ts";
import type { UnixMs } from "#model/shared/ids.ts";
import type { Nonces } from "../../../state/nonces.ts";
import type { Clock, Random, RecordStore } from "../../../state/ports.ts";
import { sharedChallengeKey } from "../shared-identity.ts";

/** Nonce namespace for redeemed challenges. The space prevents a collision with a node name. */
const SIGNER = "attested join";

export interface ChallengePorts {
  readonly records: RecordStore;
  readonly nonces: Nonces;
  readonly clock: Clock;
  readonly random: Random;
}

export class Challenges {
  readonly #ports: ChallengePorts;
  #key: Promise<string> | null = null;

  constructor(ports: ChallengePorts) {
    this.#ports = ports;
  }

  async make(): Promise<{ readonly challenge: string; readonly expiresAtMs: UnixMs }> {
    const { clock, random } = this.#ports;
    const nowMs = clock.nowMs();
    const content = `mfc1.${nowMs}.${Buffer.from(random.bytes(16)).toString("base64url")}`;
    const challenge = `${content}.${await this.#mac(content)}`;
    return { challenge, expiresAtMs: nowMs + CHALLENGE_LIFE_MS };
  }

  /** Checks the MAC and the age, but not whether the challenge has been redeemed. */
  async isValid(challenge: string): Promise<boolean> {
    const content = challenge.slice(0, challenge.lastIndexOf("."));
    const mac = Buffer.from(challenge.slice(content.length + 1));
    const expected = Buffer.from(await this.#mac(content));
    if (mac.length !== expected.length || !timingSafeEqual(mac, expected)) return false;
    const ageMs = this.#ports.clock.nowMs() - issuedAtMs(challenge);
    return ageMs < CHALLENGE_LIFE_MS && issuedAtMs(challenge) >= this.#ports.nonces.sinceMs;
  }

  /** Returns true once per challenge, across all processes. */
  async redeem(challenge: string): Promise<boolean> {
    const endsAtMs = issuedAtMs(challenge) + CHALLENGE_LIFE_MS;
    const [, , nonce = ""] = challenge.split(".");
    return (await this.#ports.nonces.claim(SIGNER, nonce, endsAtMs)) === "new";
  }

  async #mac(content: string): Promise<string> {
    this.#key ??= sharedChallengeKey(this.#ports.records, this.#ports.random);
    // Do not cache a failed read.
    this.#key.catch(() => {
      this.#key = null;
    });
    return createHmac("sha256", await this.#key)
      .update(content)
      .digest("base64url");
  }
}

const issuedAtMs = (challenge: string): UnixMs => Number(challenge.split(".")[1]);
