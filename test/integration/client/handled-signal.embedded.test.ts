// @module-tag long
import { expect, test } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();

test('a handler that only closes its server lets a request take a lock, and the process ends by itself', async () => {
  const source = `
    import { once } from 'node:events';
    import { createServer } from 'node:http';
    import { connect, untilAborted } from ${JSON.stringify(new URL('../../../src/index.ts', import.meta.url))};
    const leasehold = await connect({ ttl: '${LONG_TTL}', releaseOnSignals: true });
    const server = createServer(async (_, response) => {
      console.log('received');
      await leading;
      response.end(await leasehold.lock('x').run(() => 'done').catch((error) => error.code));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    process.on('SIGTERM', () => server.close());
    let isClosing = false;
    leasehold.shutdown.listeners.add(() => (isClosing = true));
    process.on('beforeExit', () => console.log('idle, closing:', isClosing));
    const leading = leasehold.election('leader').run(({ signal }) => {
      console.log('leads at', server.address().port);
      return untilAborted(signal);
    });`;
  const environment = await fixture().programEnvironment();
  const program = Program.spawn(
    process.execPath,
    ['--input-type=module', '-e', source],
    environment,
  );
  const [, port = ''] = await program.printed(/leads at (\d+)/);
  const response = fetch(`http://127.0.0.1:${port}`, { headers: { connection: 'close' } });
  await program.printed(/received/);
  const { code, output, errors } = await program.end('SIGTERM');
  expect(await (await response).text()).toBe('done');
  expect({ code, errors }).toEqual({ code: 0, errors: '' });
  // The event loop was empty before the time limit of the drain had closed the client.
  expect(output).toContain('idle, closing: false');
  expect((await fixture().mustLease('leader')).spec?.holderIdentity).toBe('');
});
