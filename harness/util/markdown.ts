/** A table in Markdown, aligned for a terminal. */
export function table(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = titles.map((title, column) =>
    Math.max(3, title.length, ...rows.map((row) => row[column]?.length ?? 0)),
  );
  const row = (cells: readonly string[]): string =>
    `| ${cells.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(' | ')} |`;
  return [row(titles), row(widths.map((width) => '-'.repeat(width))), ...rows.map(row)].join('\n');
}

/** Formats counts as a table, highest first. */
export function countTable(what: string, counts: Readonly<Record<string, number>>): string {
  const rows = Object.entries(counts).toSorted(([, a], [, b]) => b - a);
  return table(
    [what, 'times'],
    rows.map(([name, count]) => [name, numberText(count)]),
  );
}

export function numberText(value: number): string {
  return value.toLocaleString('en-US');
}

export function timeText(length: number): string {
  return length < 1_000 ? `${length.toFixed(0)} ms` : `${(length / 1_000).toFixed(1)} s`;
}
