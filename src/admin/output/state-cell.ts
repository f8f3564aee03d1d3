import type { Colour } from '../../cli-runtime/output/paint.ts';
import type { Cell } from '../../cli-runtime/output/table.ts';

const COLOURS: Readonly<Record<string, Colour>> = {
  silent: 'yellow',
  overdue: 'yellow',
  paused: 'yellow',
  blank: 'red',
  missing: 'red',
  void: 'red',
  unreadable: 'red',
  broken: 'red',
  partial: 'yellow',
  down: 'red',
};

export function stateCell(state: string): Cell {
  return { text: state, colour: COLOURS[state] };
}
