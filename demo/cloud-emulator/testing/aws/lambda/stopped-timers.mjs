/**
 * Preloaded into a function that is metered in lockstep. Its timeouts never expire, because a held
 * response or a slow emulator would otherwise cause retries.
 */
const NEVER_MS = 2 ** 31 - 1;
const { setTimeout: schedule } = globalThis;

globalThis.setTimeout = (callback) => schedule(callback, NEVER_MS);
AbortSignal.timeout = () => new AbortController().signal;
