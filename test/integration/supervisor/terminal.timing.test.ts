import { expect } from 'vitest';
import { useFixture } from '../../support/fixture.ts';
import { Program, eventually } from '../../../harness/process/program.ts';
import { needs, TERMINAL } from '../../support/conditions.ts';

const fixture = useFixture();

needs(TERMINAL).test('renewals continue while terminal output is blocked by Ctrl-S', async () => {
  const ttlMs = 6_000;
  const { namespace, environment } = fixture();
  const command = ['sh', '-c', 'echo up; read line; echo "got $line"'];
  const words = ['exec', 'ctrl-s', '-n', namespace, '--ttl', '6s', '--', ...command];
  const program = Program.startInTerminal(words, environment);
  await program.printed(/up/);
  program.write('\u0013');
  const asked = await fixture().run('release', 'ctrl-s', '--ask', '--yes');
  expect(asked).toMatchObject({ code: 0 });
  const session = (await fixture().mustLease('ctrl-s')).spec?.holderIdentity ?? '';
  const renewed = async (): Promise<number> =>
    Date.parse((await fixture().mustLease(session)).spec?.renewTime ?? '');
  const before = await renewed();
  await eventually('renewals for a ttl', async () => (await renewed()) > before + ttlMs);
  program.write('\u0011words\r');
  await program.printed(/this process was asked to release lock ctrl-s; the command keeps running/);
  await program.printed(/got words/);
  expect(await program.finished).toMatchObject({ code: 0 });
});
