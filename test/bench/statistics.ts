/** The lower median; NaN for an empty list. */
export function median(values: readonly number[]): number {
  return percentile(values, 50);
}

/** The nearest-rank percentile; NaN for an empty list. */
export function percentile(values: readonly number[], percent: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil((sorted.length * percent) / 100) - 1)] ?? Number.NaN;
}

/**
 * Each round's ratio to a peer; above 1 is better. Comparing within a round cancels drift in disk
 * speed. Incomplete rounds are skipped.
 */
export function roundRatios(
  values: readonly (number | null)[],
  peers: readonly (number | null)[],
  better: "more" | "less",
): number[] {
  return values.flatMap((value, round) => {
    const peer = peers[round] ?? null;
    if (value === null || peer === null) return [];
    const ratio = better === "more" ? value / peer : peer / value;
    return Number.isFinite(ratio) ? [ratio] : [];
  });
}

/** Null without a complete round. */
export function medianRatio(...rounds: Parameters<typeof roundRatios>): number | null {
  const ratios = roundRatios(...rounds);
  return ratios.length === 0 ? null : median(ratios);
}

/** A table with aligned columns, numbers to the right. */
export function table(rows: readonly (readonly (string | number)[])[]): string {
  const texts = rows.map((row) => row.map(String));
  const widths = (texts[0] ?? []).map((_, column) =>
    Math.max(...texts.map((row) => row[column]?.length ?? 0)),
  );
  return texts
    .map((row) =>
      row
        .map((cell, column) =>
          column === 0 ? cell.padEnd(widths[column] ?? 0) : cell.padStart(widths[column] ?? 0),
        )
        .join("  "),
    )
    .join("\n");
}
