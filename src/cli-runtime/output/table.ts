import type { Colour, Paint } from './paint.ts';
import { printable, shortened, widthOf } from './text.ts';

export interface Cell {
  readonly text: string;
  readonly colour?: Colour | undefined;
}

export interface Column<Row> {
  readonly title: string;
  cell(row: Row): Cell | string;
  /** Set for columns of names, which may be truncated in the middle in a narrow terminal. */
  readonly shrinks?: true;
  /** If set, the column may be omitted in a narrow terminal. Columns with the highest number are omitted first. */
  readonly expendable?: number;
  /** The column is shown only with `-o wide`. */
  readonly wide?: true;
}

interface Laid<Row> extends Column<Row> {
  readonly natural: number;
  width: number;
}

const GAP = '  ';
/** Names are truncated to this width first. Then columns are omitted, and only then are names truncated further. */
const COMFORTABLE = 20;
const NARROWEST = 8;

/**
 * Generates the lines of a table. Iterates over the rows twice instead of storing them, because there may be ten
 * thousand.
 *
 * @param width - columns of the terminal; unlimited if undefined
 * @param titles - whether to print a header row
 */
export function* tableLines<Row>(
  columns: readonly Column<Row>[],
  rows: Iterable<Row>,
  width: number | undefined,
  paint: Paint,
  titles = true,
): Generator<string, void, undefined> {
  const natural = columns.map(({ title }) => widthOf(title));
  for (const row of rows) {
    columns.forEach((column, index) => {
      natural[index] = Math.max(natural[index] ?? 0, widthOf(cellOf(column, row).text));
    });
  }
  const laid = columns.map((column, index): Laid<Row> => ({
    ...column,
    natural: natural[index] ?? 0,
    width: natural[index] ?? 0,
  }));
  const shown = width === undefined ? laid : fitted(laid, width);
  if (titles) yield line(shown, ({ title }) => ({ text: title, colour: 'dim' }), paint);
  for (const row of rows) yield line(shown, (column) => cellOf(column, row), paint);
}

function line<Row>(
  columns: readonly Laid<Row>[],
  cellOfColumn: (column: Laid<Row>) => Cell,
  paint: Paint,
): string {
  const cells = columns.map((column, index) => {
    const cell = cellOfColumn(column);
    const text = shortened(cell.text, column.width);
    const isLast = index === columns.length - 1;
    const padding = isLast ? '' : ' '.repeat(column.width - widthOf(text));
    return (cell.colour === undefined ? text : paint(cell.colour, text)) + padding;
  });
  return cells.join(GAP).trimEnd();
}

function cellOf<Row>(column: Column<Row>, row: Row): Cell {
  const cell = column.cell(row);
  return typeof cell === 'string'
    ? { text: printable(cell) }
    : { text: printable(cell.text), colour: cell.colour };
}

function fitted<Row>(all: readonly Laid<Row>[], width: number): readonly Laid<Row>[] {
  let shown = all;
  const excess = (): number =>
    shown.reduce((sum, column) => sum + column.width, GAP.length * (shown.length - 1)) - width;
  shrink(shown, excess, COMFORTABLE);
  while (excess() > 0) {
    const most = Math.max(...shown.map(({ expendable = 0 }) => expendable));
    if (most === 0) break;
    shown = shown.filter(({ expendable }) => expendable !== most);
  }
  for (const column of shown) column.width = column.natural;
  shrink(shown, excess, NARROWEST);
  return shown;
}

/** Narrows the widest name column step by step. */
function shrink<Row>(columns: readonly Laid<Row>[], excess: () => number, least: number): void {
  const names = columns.filter((column) => column.shrinks);
  while (excess() > 0) {
    const widest = names.reduce<Laid<Row> | undefined>(
      (most, column) => (most && most.width >= column.width ? most : column),
      undefined,
    );
    if (!widest || widest.width <= least) return;
    widest.width -= 1;
  }
}
