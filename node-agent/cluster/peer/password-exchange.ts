/** Exchanges digests of the login users' entries in /etc/shadow. */
import * as z from "zod/mini";
import { PASSWORDS_MAX, type PasswordDigests } from "#model/units/standby/compare-passwords.ts";
import type { PeerLink } from "./link.ts";

const TOPIC = "password-digests";
const Message = z.array(z.tuple([z.string(), z.string()])).check(z.maxLength(PASSWORDS_MAX));

type Link = Pick<PeerLink, "send" | "onMessage" | "onSessionUp">;

export class PasswordExchange {
  /** The peer's last message; null before the first. */
  received: PasswordDigests | null = null;
  readonly #link: Link;
  #own: PasswordDigests | null = null;

  constructor(link: Link) {
    this.#link = link;
    link.onSessionUp(() => {
      if (this.#own !== null) link.send(TOPIC, this.#own);
    });
    link.onMessage(({ topic, body }) => {
      if (topic === TOPIC) this.received = Message.safeParse(body).data ?? null;
    });
  }

  publish(digests: PasswordDigests): void {
    this.#own = digests.slice(0, PASSWORDS_MAX);
    this.#link.send(TOPIC, this.#own);
  }
}
