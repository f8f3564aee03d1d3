/** A few cells of the matrix. `test/cluster/signals` has the others. */
import { expect, test } from 'vitest';
import { needs } from '../../support/conditions.ts';
import { cellsOf, nameOf } from './cells.ts';
import { MATRIX_NEEDS, useMatrix } from './matrix.ts';

const CELLS = [
  'exec/job/group/CtrlZ-KILL/direct/stubborn',
  'exec/leader/group/TERM-KILL/script/cleaning',
  'elect/job/group/STOP/timeout/plain',
  'bash/none/guard/KILL/script/stubborn',
  'run/none/guard/KILL/direct/plain',
  'run/none/guard/KILL/script/stubborn',
  'exec/none/leasehold/STOP/setsid/stubborn',
].flatMap(cellsOf);

needs(...MATRIX_NEEDS).describe('the command is dead before its lock passes on', () => {
  const play = useMatrix();
  for (const cell of CELLS) {
    test.concurrent(nameOf(cell), async () => {
      expect(await play(cell)).toBe('passed on');
    });
  }
});
