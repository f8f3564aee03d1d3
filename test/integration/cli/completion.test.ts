import { beforeAll, expect, test } from 'vitest';
import { useSharedFixture } from '../../support/fixture.ts';
import { Program } from '../../../harness/process/program.ts';
import { client, type Client } from '../../../harness/cluster/helpers.ts';

const fixture = useSharedFixture();
let holder: Client;

beforeAll(async () => {
  const { cluster, namespace } = fixture();
  holder = await client(cluster, namespace, { identity: 'holding', ttl: 90_000 });
  for (const name of ['deploy/web a', 'web:blue']) await holder.leasehold.lock(name).acquire();
  return () => holder.leasehold.close();
});

async function offers(...words: readonly string[]): Promise<string[]> {
  const program = Program.start(['__complete', ...words], fixture().environment);
  const { code, output } = await program.finished;
  expect(code).toBe(0);
  return output.trimEnd().split('\n');
}

test('completes names from the namespace given on the command line', async () => {
  const { namespace } = fixture();
  const lock = ['deploy/web a\tlock', ':4'];
  expect(await offers('release', '-n', namespace, 'dep')).toEqual(lock);
  expect(await offers('release', `--namespace=${namespace}`, '--ask', 'd')).toEqual(lock);
  expect(await offers('release', `-n${namespace}`, 'dep')).toEqual(lock);
  expect(await offers('release', '-n', namespace, 'one', '')).toEqual([':4']);
  expect(await offers('revoke', '-n', namespace, 'hold')).toEqual([
    expect.stringMatching(/^holding-[0-9a-f]{8}\tsession$/),
    ':4',
  ]);
  expect(await offers('ls', '-n', namespace.slice(0, -1))).toContain(namespace);
});
