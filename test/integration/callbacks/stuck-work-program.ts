/** A test application with `exitOnStuckWork`, whose leader ignores its signal. */
import { LONG_TERM } from '../../../harness/util/durations.ts';
import { connect } from '../../../src/index.ts';

const [kubeconfig = '', name = ''] = process.argv.slice(2);
const leasehold = await connect({ kubeconfig, releaseOnSignals: true, exitOnStuckWork: '1s' });
await leasehold.election(name, { ...LONG_TERM, retryPeriod: '500ms' }).run(async () => {
  console.log('leads');
  await new Promise(() => setInterval(() => undefined, 1_000));
});
