import { describe, expect, test } from 'vitest';
import { findHelm } from '../../../harness/helm/helm.ts';
import { eventually, isAlive } from '../../../harness/process/program.ts';
import { needs } from '../../support/conditions.ts';
import { useFixture } from '../../support/fixture.ts';
import { OLDEST_HELM } from '../../support/tools.ts';
import { guideCommand } from './runner.ts';
import { completeHook, deployedRevision, installChart, untilHook } from './web-chart.ts';

const fixture = useFixture();
const UPGRADE = guideCommand('leasehold exec web');

function testUpgrades(helm: () => Promise<string>, command: string): void {
  test('a cancelled upgrade rolls back before the next pipeline gets the lock', async () => {
    const runner = await installChart(fixture(), await helm());
    // The death of this daemon shows that the rollback has outlasted the deadline for leftover processes.
    const daemon = '(trap "" TERM; exec sleep 1000) & echo "daemon $!";';
    const upgrade = runner.start(command.replace('helm upgrade', `${daemon} helm upgrade`));
    const [, id] = await upgrade.printed(/daemon (\d+)\n/);
    await untilHook(fixture(), 'post-upgrade');
    expect(await deployedRevision(fixture())).toBe('2');
    const next = runner.start('leasehold exec web -- helm status web -o json');
    await expect.poll(() => fixture().waiters('web')).toBe(1);

    upgrade.child.kill('SIGTERM');
    await untilHook(fixture(), 'pre-rollback');
    await eventually('the end of the daemon', () => !isAlive(Number(id)));
    await completeHook(fixture(), 'pre-rollback');

    expect(JSON.parse((await next.finished).output)).toMatchObject({
      info: { status: 'deployed', description: 'Rollback to 1' },
    });
    expect(await deployedRevision(fixture())).toBe('1');
    expect(await upgrade.finished).toMatchObject({ code: 143 });
    expect(upgrade.errors).toMatch(/waiting up to 300 s for helm \(PID \d+\) to clean up/);
    expect(upgrade.output).not.toContain('smoke test passed');
  });

  test('a stalled API server does not interrupt an upgrade', async () => {
    const runner = await installChart(fixture(), await helm());
    const upgrade = runner.start(command);
    await untilHook(fixture(), 'post-upgrade');
    await runner.stallApiServer();
    await completeHook(fixture(), 'post-upgrade');
    expect(await upgrade.finished).toMatchObject({ code: 0 });
    expect(upgrade.output).toContain('smoke test passed');
    expect(await deployedRevision(fixture())).toBe('2');
  });
}

describe('with Helm 4', () => testUpgrades(findHelm, UPGRADE));

needs(OLDEST_HELM).describe('with Helm 3', () => {
  testUpgrades(
    () => Promise.resolve(OLDEST_HELM.program),
    UPGRADE.replace('--rollback-on-failure', '--atomic'),
  );
});
