import { expect, it } from 'vitest';
import { Program, eventually } from '../../../harness/process/program.ts';
import { needs, TERMINAL } from '../../support/conditions.ts';
import { useShutdownFixture } from './ending-fixture.ts';

const { working } = useShutdownFixture();

needs(TERMINAL).describe('an application with releaseOnSignals in a terminal', () => {
  const inTerminal = (words: string[]): Program => Program.spawnInTerminal(words, {});

  it('releases all locks on Ctrl-C', async () => {
    const { program, left } = await working('releaseOnSignals', inTerminal);
    program.write('\u0003');
    expect(await program.finished).toMatchObject({ code: 130 });
    expect(program.output).toMatch(/stopped/);
    expect(left()).toEqual([]);
  });

  it('exits immediately on a second Ctrl-C', async () => {
    const forAnHour = (words: string[]): Program => inTerminal([...words, '3600000']);
    const { program, left } = await working('releaseOnSignals', forAnHour);
    // Keep pressing: a Ctrl-C right after the first is ignored as a duplicate.
    const typing = setInterval(() => program.write('\u0003'), 110);
    expect(await program.finished).toMatchObject({ code: 130 });
    clearInterval(typing);
    expect(program.output).not.toMatch(/stopped/);
    expect(left()).not.toEqual([]);
  });

  it('releases all locks when the terminal closes, although it still writes to the terminal', async () => {
    const { program, left } = await working('releaseOnSignals', inTerminal);
    program.child.kill('SIGKILL');
    await eventually('the release of everything', () => left().length === 0);
  });
});
