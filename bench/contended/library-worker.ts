import { connect } from '../../src/index.ts';
import { serve } from '../../harness/process/worker.ts';
import { runCallers, type Run } from './workload.ts';

const leasehold = await connect();

serve({
  ready: () => undefined,
  contend(run: Run) {
    const lock = leasehold.lock(run.lock);
    return runCallers(run, () => lock.acquire());
  },
  stop: () => leasehold.close(),
});
