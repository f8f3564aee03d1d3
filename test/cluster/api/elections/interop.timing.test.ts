import { describe, expect, it } from 'vitest';
import { useFixture } from '../../../support/fixture.ts';
import { goCandidate, type ElectionTimings } from './go-candidate.ts';
import { client } from '../../../../harness/cluster/helpers.ts';

const SHORT: ElectionTimings = { leaseDuration: 6_000, renewDeadline: 4_000, retryPeriod: 200 };

const fixture = useFixture();

describe('an election shared with client-go', () => {
  it('is taken over by leasehold after client-go crashes, but not before the Lease expires', async () => {
    const name = 'crash-of-theirs';
    const own = await client(fixture().cluster, fixture().namespace);
    const go = await goCandidate(fixture(), name, SHORT);
    await go.waitFor('started-leading');
    const campaign = own.leasehold.election(name, SHORT).acquire();
    await go.kill();
    const lastRenewal = Date.parse((await fixture().lease(name))?.spec?.renewTime ?? '');
    const term = await campaign;
    expect(Date.now() - lastRenewal).toBeGreaterThanOrEqual(SHORT.leaseDuration - 50);
    await term.resign();
    await own.leasehold.close();
  });

  it('is taken over by client-go after leasehold crashes, but not before the lease expires', async () => {
    const name = 'crash-of-ours';
    const times = ['--lease-duration', '6s', '--renew-deadline', '4s', '--retry-period', '200ms'];
    const ours = fixture().start('elect', name, ...times, '--', 'sh', '-c', 'echo leads; cat');
    await ours.printed(/leads/);
    const go = await goCandidate(fixture(), name, SHORT);
    await ours.killAll();
    const lastRenewal = Date.parse((await fixture().lease(name))?.spec?.renewTime ?? '');
    const theirs = await go.waitFor('started-leading');
    expect(theirs.unixMilliseconds - lastRenewal).toBeGreaterThanOrEqual(SHORT.leaseDuration - 50);
    await go.quit();
  });
});
