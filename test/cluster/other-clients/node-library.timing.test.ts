import { fileURLToPath } from 'node:url';
import { describe, expect, onTestFinished, test } from 'vitest';
import { applicationKubeconfig } from '../../../harness/cluster/application.ts';
import { client } from '../../../harness/cluster/helpers.ts';
import { findPackages } from '../../../harness/packages/packages.ts';
import { Program } from '../../../harness/process/program.ts';
import { untilAborted } from '../../../src/index.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();
const PROGRAM = fileURLToPath(new URL('../../../harness/cluster/node-elector.ts', import.meta.url));
const ELECTION = 'nodejs-leader-election';

async function oldReplica(): Promise<Program> {
  const { cluster, namespace } = fixture();
  const args = [PROGRAM, await findPackages('node-elector'), namespace];
  const KUBECONFIG = await applicationKubeconfig(cluster, namespace);
  const program = Program.spawn(process.execPath, args, { KUBECONFIG });
  onTestFinished(async () => {
    await program.killAll();
  });
  return program;
}

/** Has the options of `docs/guides/migrate.md`. */
async function newReplica() {
  const own = await client(fixture().cluster, fixture().namespace);
  void own.leasehold.election(ELECTION, { ttl: '20s' }).run(({ signal }) => untilAborted(signal));
  onTestFinished(() => own.leasehold.close());
  return { ...own, terms: () => own.events.filter(({ type }) => type === 'leading').length };
}

describe('a switch from @codedependant/kubernetes-leader-election', () => {
  test('has one leader at each step of the rollout and of a rollback', async () => {
    const old = await oldReplica();
    await old.printed(/leadership_acquired/);
    const next = await newReplica();
    // Two renewals take longer than the lease duration.
    await old.printed(/(lease_renewed\n){2}/);
    expect(next.terms()).toBe(0);

    await old.end();
    await next.event('leading');
    // The old library campaigns for one lease duration.
    const restarted = await oldReplica();
    await restarted.printed(/campaign_ended/);
    expect(restarted.output).toBe('campaign_ended\n');
    expect(next.leasehold.election(ELECTION).leadership?.valid).toBe(true);
    expect(next.terms()).toBe(1);

    await next.leasehold.close();
    await (await oldReplica()).printed(/leadership_acquired/);
  });

  test('takes over from an old leader that has crashed, and refuses its Lease as a lock', async () => {
    const old = await oldReplica();
    await old.printed(/leadership_acquired/);
    const next = await newReplica();
    await expect(next.leasehold.lock(ELECTION).acquire()).rejects.toMatchObject({
      code: 'FOREIGN_LEASE',
    });
    const renewedAt = Date.parse((await fixture().mustLease(ELECTION)).spec?.renewTime ?? '');
    await old.killAll();
    await next.event('leading');
    expect(Date.now() - renewedAt).toBeGreaterThanOrEqual(20_000);
  });
});
