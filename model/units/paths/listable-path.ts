/** Why a module cannot list this path as replicated or ignored; null if it can. */
export function whyNotListable(path: string): string | null {
  if (!path.startsWith("/")) return "it must begin with /";
  // A module lists paths with commas, and expands %NAME%.
  if (/[,\p{Cc}]|%.*%|\s$/u.test(path))
    return "a module cannot list it; use a directory that contains it";
  return null;
}
