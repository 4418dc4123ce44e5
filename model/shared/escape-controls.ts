/** C0 and C1 controls, the Unicode line separators, and the bidirectional overrides. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: matching them is the purpose.
const CONTROLS = /[\u0000-\u001f\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g;

/**
 * Replaces control characters with `\uXXXX`, so that text cannot forge a log line or control a
 * terminal. Idempotent, and one line of JSON keeps its value.
 */
export const escapeControls = (text: string): string =>
  text.replace(
    CONTROLS,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
