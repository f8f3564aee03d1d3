import type { Colour, Paint } from './paint.ts';
import { printable } from './text.ts';
import { shortened, widthOf } from './width.ts';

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

interface SizedColumn<Row> extends Column<Row> {
  readonly natural: number;
  width: number;
}

const GAP = '  ';
/**
 * The width to which names are truncated first when a table is too wide. If the table is still too wide, optional
 * columns are omitted. As a last step, names are truncated further.
 */
const PREFERRED_NAME_WIDTH = 20;
const MIN_NAME_WIDTH = 8;

/**
 * Generates the lines of a table. There may be ten thousand rows, so the function iterates over them twice instead of
 * storing them.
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
  const sized = columns.map((column, index): SizedColumn<Row> => ({
    ...column,
    natural: natural[index] ?? 0,
    width: natural[index] ?? 0,
  }));
  const shown = width === undefined ? sized : fitted(sized, width);
  if (titles) yield line(shown, ({ title }) => ({ text: title, colour: 'dim' }), paint);
  for (const row of rows) yield line(shown, (column) => cellOf(column, row), paint);
}

function line<Row>(
  columns: readonly SizedColumn<Row>[],
  cellOfColumn: (column: SizedColumn<Row>) => Cell,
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

function fitted<Row>(all: readonly SizedColumn<Row>[], width: number): readonly SizedColumn<Row>[] {
  let shown = all;
  const excess = (): number =>
    shown.reduce((sum, column) => sum + column.width, GAP.length * (shown.length - 1)) - width;
  shrink(shown, excess, PREFERRED_NAME_WIDTH);
  while (excess() > 0) {
    const highest = Math.max(...shown.map(({ expendable = 0 }) => expendable));
    if (highest === 0) break;
    shown = shown.filter(({ expendable }) => expendable !== highest);
  }
  for (const column of shown) column.width = column.natural;
  shrink(shown, excess, MIN_NAME_WIDTH);
  return shown;
}

/**
 * Narrows the widest name column, one character at a time, until the table fits or all name columns are down to
 * `minWidth`.
 */
function shrink<Row>(
  columns: readonly SizedColumn<Row>[],
  excess: () => number,
  minWidth: number,
): void {
  const names = columns.filter((column) => column.shrinks);
  while (excess() > 0) {
    const widest = names.reduce<SizedColumn<Row> | undefined>(
      (highest, column) => (highest && highest.width >= column.width ? highest : column),
      undefined,
    );
    if (!widest || widest.width <= minWidth) return;
    widest.width -= 1;
  }
}
