/** `test/cluster/signals` repeats these tests with other shells. */
import { TERMINAL, installed, needs } from '../../support/conditions.ts';
import { jobControlWithExpiry } from './job-control.ts';

needs(TERMINAL, installed('bash')).describe('under an interactive bash', () => {
  jobControlWithExpiry({ user: 'bash --norc -i' });
});
