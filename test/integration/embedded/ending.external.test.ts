import { expect, it } from 'vitest';
import { Program, eventually } from '../../../harness/process/program.ts';
import { needs, TERMINAL } from '../../support/conditions.ts';
import { useEndingFixture } from './ending-fixture.ts';

const { working } = useEndingFixture();

needs(TERMINAL).describe('in a terminal', () => {
  const inTerminal = (words: string[]): Program => Program.spawnInTerminal(words, {});

  it('Ctrl-C releases', async () => {
    const { program, left } = await working('releaseOnSignals', inTerminal);
    program.write('\u0003');
    expect(await program.finished).toMatchObject({ code: 130 });
    expect(program.output).toMatch(/stopped/);
    expect(left()).toEqual([]);
  });

  it('a second one ends it at once', async () => {
    const forAnHour = (words: string[]): Program => inTerminal([...words, '3600000']);
    const { program, left } = await working('releaseOnSignals', forAnHour);
    // For a moment it may be the first one, told twice.
    const typing = setInterval(() => program.write('\u0003'), 110);
    expect(await program.finished).toMatchObject({ code: 130 });
    clearInterval(typing);
    expect(program.output).not.toMatch(/stopped/);
    expect(left()).not.toEqual([]);
  });

  it('its end releases, although the application still writes to it', async () => {
    const { program, left } = await working('releaseOnSignals', inTerminal);
    program.child.kill('SIGKILL');
    await eventually('the release of everything', () => left().length === 0);
  });
});
