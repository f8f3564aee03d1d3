/**
 * One result of a benchmark, with its optional regression limit. A limit must also hold on a slow processor. If a figure
 * depends on the machine, compare it with the newest release in the same run, or give it no limit.
 */
export interface Figure {
  readonly name: string;
  readonly value: number;
  readonly atMost?: number | undefined;
  readonly atLeast?: number | undefined;
  /** A human-readable description of what was measured. */
  readonly meaning: string;
}

/** Prints a table, followed by the values as one line of JSON. */
export function print(figures: readonly Figure[]): void {
  console.log(tableOf(figures));
  const entries = figures.map(({ name, value }) => [name, round(value)] as const);
  console.log(JSON.stringify(Object.fromEntries(entries)));
}

export function tableOf(figures: readonly Figure[]): string {
  const rows = figures.map((figure) => [
    figure.name,
    String(round(figure.value)),
    limitOf(figure),
    verdictOf(figure),
    figure.meaning,
  ]);
  const table = [['figure', 'value', 'limit', '', 'meaning'], ...rows];
  const widths = table.reduce<number[]>(
    (widest, row) => row.map((cell, column) => Math.max(widest[column] ?? 0, cell.length)),
    [],
  );
  const lines = table.map((row) => {
    const cells = row.map((cell, column) => cell.padEnd(widths[column] ?? 0));
    return cells.join('  ').trimEnd();
  });
  return lines.join('\n');
}

function limitOf({ atMost, atLeast }: Figure): string {
  if (atMost !== undefined) return `<= ${round(atMost)}`;
  return atLeast === undefined ? '' : `>= ${round(atLeast)}`;
}

function verdictOf({ value, atMost, atLeast }: Figure): string {
  if (atMost === undefined && atLeast === undefined) return '';
  return value <= (atMost ?? Infinity) && value >= (atLeast ?? -Infinity) ? 'ok' : 'MISSED';
}

function round(value: number): number {
  return Number(value.toPrecision(4));
}
