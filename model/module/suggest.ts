/** The closest known word for a "did you mean" hint; null if none is close. */
export function nearestWord(input: string, known: readonly string[], typosMax = 3): string | null {
  // Allow one typo in a short word and more in a long one.
  const distanceMax = Math.min(typosMax, Math.max(1, Math.floor(input.length / 3)));
  if (input.length > WORD_LENGTH_MAX) return null;
  let nearest: string | null = null;
  let best = distanceMax + 1;
  for (const word of known) {
    if (Math.abs(word.length - input.length) > distanceMax) continue;
    const distance = editDistance(input.toLowerCase(), word.toLowerCase());
    if (distance < best) [nearest, best] = [word, distance];
  }
  return nearest;
}

/** Computing the edit distance takes quadratic time. */
const WORD_LENGTH_MAX = 64;

/**
 * Optimal string alignment: insertions, deletions, replacements and swaps of neighbours.
 * https://en.wikipedia.org/wiki/Damerau%E2%80%93Levenshtein_distance
 */
function editDistance(left: string, right: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: right.length + 1 }, (_, index) => index);
  for (let row = 1; row <= left.length; row += 1) {
    const current = [row];
    for (let column = 1; column <= right.length; column += 1) {
      const isSame = left[row - 1] === right[column - 1];
      let cost = Math.min(
        at(last, column) + 1,
        at(current, column - 1) + 1,
        at(last, column - 1) + (isSame ? 0 : 1),
      );
      const isSwap = left[row - 1] === right[column - 2] && left[row - 2] === right[column - 1];
      if (row > 1 && column > 1 && isSwap) cost = Math.min(cost, at(beforeLast, column - 2) + 1);
      current.push(cost);
    }
    [beforeLast, last] = [last, current];
  }
  return at(last, right.length);
}

const at = (row: readonly number[], column: number): number => row[column] ?? 0;
