/** Lists the changed fields of a value, by path, for the audit log. */
import type { AuditDifference } from "#model/contract/access/users.ts";

const DIFFERENCES_MAX = 40;
const TEXT_MAX = 120;
const DEPTH_MAX = 8;
/** Defense in depth: callers should never pass secrets to the audit log. */
export const SECRET = /secret|password|token|private/i;

/** Arrays are compared as a whole, unless every item has an id. */
export function differences(before: unknown, after: unknown): AuditDifference[] {
  const found: AuditDifference[] = [];
  collect("", before, after, found, 0);
  return found.slice(0, DIFFERENCES_MAX);
}

function collect(
  path: string,
  before: unknown,
  after: unknown,
  found: AuditDifference[],
  depth: number,
): void {
  if (found.length > DIFFERENCES_MAX) return;
  const [oldMembers, newMembers] = [membersOf(before), membersOf(after)];
  if (depth < DEPTH_MAX && (oldMembers !== null || newMembers !== null)) {
    const isComparable =
      (oldMembers !== null || before == null) && (newMembers !== null || after == null);
    const names = new Set([...(oldMembers?.keys() ?? []), ...(newMembers?.keys() ?? [])]);
    if (isComparable && names.size > 0) {
      for (const name of names) {
        const childPath = path === "" ? name : `${path}.${name}`;
        collect(childPath, oldMembers?.get(name), newMembers?.get(name), found, depth + 1);
      }
      return;
    }
  }
  const [oldText, newText] = [textOf(before), textOf(after)];
  if (oldText === newText) return;
  const isHidden = SECRET.test(path);
  const show = (text: string | null) =>
    text === null ? null : isHidden ? "(hidden)" : text.slice(0, TEXT_MAX);
  found.push({
    path: path === "" ? "value" : path.slice(0, 200),
    before: show(oldText),
    after: show(newText),
  });
}

function membersOf(value: unknown): Map<string, unknown> | null {
  if (typeof value !== "object" || value === null) return null;
  if (!Array.isArray(value)) return new Map(Object.entries(value));
  const items = value.map((item: unknown): [string, unknown] | null => {
    if (typeof item !== "object" || item === null || !("id" in item)) return null;
    return [String(item.id), item];
  });
  const named = items.filter((item) => item !== null);
  return named.length === items.length && named.length > 0 ? new Map(named) : null;
}

function textOf(value: unknown): string | null {
  if (value === undefined || value === null) return null;
  return typeof value === "string" ? value : JSON.stringify(value);
}
