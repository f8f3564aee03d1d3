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
    // Press Ctrl-C repeatedly, because the library ignores a Ctrl-C that arrives immediately after the first Ctrl-C.
    const typing = setInterval(() => program.write('\u0003'), 110);
    expect(await program.finished).toMatchObject({ code: 130 });
    clearInterval(typing);
    expect(program.output).not.toMatch(/stopped/);
    expect(left()).not.toEqual([]);
  });

  it('releases all locks when the terminal closes, even if the application keeps writing output', async () => {
    const { program, left } = await working('releaseOnSignals', inTerminal);
    program.child.kill('SIGKILL');
    await eventually('the release of everything', () => left().length === 0);
  });
});
