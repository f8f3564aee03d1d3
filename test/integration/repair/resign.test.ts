// @module-tag long
import { expect, test } from 'vitest';
import { useFixture } from '../../support/fixture.ts';
import { lastTerm } from '../../../src/protocol/last-term.ts';
import { electionAnnotations } from '../../standalone/support/notes-of.ts';
import { until } from '../../../harness/cluster/helpers.ts';

const fixture = useFixture();
const SHOW = 'echo "pid $$ $LEASEHOLD_FENCE"';

test('given an unresponsive leader, `resign` times out and `resign --force` releases the Lease', async () => {
  const now = '2026-01-01T00:00:00.000000Z';
  await fixture().create({
    metadata: { name: 'silent' },
    spec: {
      holderIdentity: 'old',
      leaseDurationSeconds: 3_600,
      leaseTransitions: 4,
      acquireTime: now,
      renewTime: now,
    },
  });
  const asked = await fixture().run('resign', 'silent', '--yes', '--timeout', '300ms');
  expect(asked).toMatchObject({ code: 76 });
  expect(asked.errors).toMatch(/old still leads election silent: it has not renewed since/);
  expect((await fixture().mustLease('silent')).metadata.annotations).toMatchObject({
    'leasehold.dev/resign': 'old/4',
  });
  const candidate = fixture().start('elect', 'silent', '--', 'sh', '-c', `${SHOW}; read line`);
  const forced = await fixture().json(0, 'resign', 'silent', '--yes', '--force');
  expect(forced).toMatchObject({ result: 'resigned', forced: true });
  await candidate.printed(/pid/);
  const taken = await fixture().mustLease('silent');
  expect(electionAnnotations(taken)).toEqual({});
  expect(lastTerm(taken)).toMatchObject({ leader: 'old', reason: 'forced' });
  expect(taken.spec?.leaseTransitions).toBe(5);
  expect(await candidate.goOn()).toMatchObject({ code: 0 });
  await until(
    () => fixture().mustLease('silent'),
    (lease) => lease.spec?.holderIdentity === '',
  );
  expect((await fixture().run('resign', 'silent', '--yes')).code).toBe(81);
  expect((await fixture().run('resign', 'nothing', '--yes')).code).toBe(66);
});
