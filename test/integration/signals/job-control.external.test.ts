/** `test/cluster/signals` repeats these tests with other shells. */
import { TERMINAL, installed, needs } from '../../support/conditions.ts';
import { jobControl } from './job-control.ts';

needs(TERMINAL, installed('bash')).describe('under an interactive bash', () => {
  jobControl({ user: 'bash --norc -i' });
});
