/** `test/cluster/signals` repeats the cases of the helper shell with other shells. */
import { TERMINAL, installed, needs } from '../../support/conditions.ts';
import { NAMESPACES } from './terminal.ts';
import {
  transparency,
  transparencyOfHelperShell,
  transparencyWithoutProcfs,
} from './transparency.ts';

const programs = ['bash', 'dash', 'less', 'make', 'zsh'].map((program) => installed(program));

needs(TERMINAL, ...programs).describe('as without leasehold', () => {
  transparency();
  transparencyOfHelperShell({ user: 'bash --norc -i' });
});

needs(TERMINAL, NAMESPACES, installed('python3'), ...programs).describe(
  'without /proc',
  transparencyWithoutProcfs,
);
