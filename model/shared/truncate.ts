/**
 * Ends an overlong text with an ellipsis. A `command` that does not fit is dropped whole, because
 * its beginning could name another path or all nodes.
 */
export function truncate(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  const parts = text.slice(0, lengthMax - 1).split("`");
  const isInCommand = parts.length % 2 === 0 && text.includes("`", lengthMax - 1);
  return `${(isInCommand ? parts.slice(0, -1) : parts).join("`")}…`;
}
