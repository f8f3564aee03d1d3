import { join } from 'node:path';
import { expect, it } from 'vitest';
import { BOTH_WAYS, PACKAGES } from './builds.ts';
import { MixedCluster } from './mixed-cluster.ts';

const HOLDER = join(import.meta.dirname, 'holder.ts');

it.concurrent.for(BOTH_WAYS)(
  '`leasehold run` of the %s version frees the locks of a killed application that uses the %s version',
  async ([supervisor, application]) => {
    await using cluster = await MixedCluster.begin(supervisor);
    const library = join(PACKAGES[application], 'dist/index.js');
    const words = ['run', '--', process.execPath, HOLDER, library, 'lock'];
    const program = cluster.start(supervisor, ...words);
    const [, pid, fence = ''] = await program.printed(/process (\d+) .* fence (\d+)/);
    const next = await cluster.join(application, 'next');
    const waiting = next.call('lock', 'lock');
    await next.call('waits', 'lock');
    process.kill(Number(pid), 'SIGKILL');
    // Without the supervisor, the lock would stay held for its TTL of one hour.
    expect(await waiting).toBeGreaterThan(BigInt(fence));
    expect(await program.finished).toMatchObject({ code: 137 });
  },
);
