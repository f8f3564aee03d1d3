import { expect } from 'vitest';
import { MAIN, Program } from '../../../harness/process/program.ts';
import { installed, needs } from '../../support/conditions.ts';
import { useFixture } from '../../support/fixture.ts';
import { storeReservation } from './store-reservation.ts';

const fixture = useFixture();

needs(installed('bash')).test(
  'in bash, the printed spelling of an owner with a line end ends its reservation',
  async () => {
    const { run, lease, namespace, environment } = fixture();
    await storeReservation(fixture(), 'prod', 'run-7\r');
    const missed = await run('unreserve', 'prod', '--owner', 'run-7');
    const [, owner = ''] = /reserved with (--owner .*)/.exec(missed.errors) ?? [];
    expect(await lease('prod')).toBeDefined();
    const script = `"$0" "$1" unreserve prod ${owner} -n ${namespace}`;
    await Program.spawn('bash', ['-c', script, process.execPath, MAIN], environment).finished;
    expect(await lease('prod')).toBeUndefined();
  },
);
