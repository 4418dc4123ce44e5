/** Far above any request of the API, and far below what overflows the stack of a recursive reader. */
export const JSON_DEPTH_MAX = 32;

/** Whether parsed JSON nests more than `levels` arrays or objects. Recurses no deeper than that. */
export function isNestedTooDeeply(value: unknown, levels = JSON_DEPTH_MAX): boolean {
  if (typeof value !== "object" || value === null) return false;
  return levels === 0 || Object.values(value).some((child) => isNestedTooDeeply(child, levels - 1));
}
