/** `CELLS='exec/job/group/KILL,STOP/direct/*'` plays other cells than the sample. */
import { describe, expect, test } from 'vitest';
import {
  LIMITS,
  cellsOf,
  isPromisedSafe,
  nameOf,
  withAllPairs,
} from '../../integration/signals/cells.ts';
import { MATRIX_NEEDS, useMatrix } from '../../integration/signals/matrix.ts';
import { needs } from '../../support/conditions.ts';

/** Faults of process control need four or five values at once, which a pairwise sample finds only by luck. */
const COMBINATIONS = [
  'exec,bash/none,pty/leasehold,guard,group,session/KILL,STOP/direct/stubborn',
  'exec/none,pty/leasehold,group/KILL/timeout,env-timeout,nested/stubborn',
  'exec,elect/job/group/KILL,STOP,CtrlZ-KILL,close-KILL/direct,script/stubborn',
  'exec/none,pty,leader/group,tree/TERM-KILL/script,timeout,nested/cleaning',
  'exec,bash/job,piped/terminal/close/script,timeout/stubborn',
  'run/none,job/leasehold,guard,group/TERM,KILL/direct/plain',
  'run/none,pty/guard/KILL/timeout,setsid,nested/stubborn',
  'exec/none,pty/leasehold,guard/KILL/setsid/stubborn',
];

const promisedIn = (patterns: readonly string[]) =>
  patterns.flatMap(cellsOf).filter(isPromisedSafe);
const { CELLS } = process.env;
const cells = CELLS ? promisedIn(CELLS.split(' ')) : withAllPairs(promisedIn(COMBINATIONS));

needs(...MATRIX_NEEDS).describe('after signals to the processes of a holder', () => {
  const play = useMatrix();

  describe.concurrent('the lock is kept, or the command is dead before it passes on', () => {
    for (const cell of cells) {
      test(nameOf(cell), async () => {
        expect(['kept', 'passed on']).toContain(await play(cell));
      });
    }
  });

  describe.concurrent('the command outlives the lock, as docs/guides/exec.md#limits says', () => {
    test.for(LIMITS)('$title', async ({ applies, example }) => {
      const outcomes = await Promise.all(cellsOf(example).filter(applies).map(play));
      expect(outcomes).toEqual(['overlap']);
    });
  });
});
