/** Job control with each common `/bin/sh`, and under other interactive shells. */
import { describe } from 'vitest';
import { jobControl, jobControlWithExpiry } from '../../integration/signals/job-control.ts';
import { NAMESPACES } from '../../integration/signals/terminal.ts';
import { transparencyOfHelperShell } from '../../integration/signals/transparency.ts';
import { TERMINAL, installed, needs } from '../../support/conditions.ts';

const SHELLS = [
  { user: 'bash --norc -i', system: 'bash' },
  { user: 'bash --norc -i', system: 'busybox' },
  { user: 'zsh -f -i', system: 'dash' },
  { user: 'zsh -f -i', system: 'bash' },
  { user: 'dash -i', system: 'dash' },
];

const programs = ['bash', 'busybox', 'dash', 'zsh'].map((program) => installed(program));

needs(TERMINAL, NAMESPACES, ...programs).describe('job control', () => {
  describe.for(SHELLS)('under $user, with $system as /bin/sh', (shells) => {
    describe('while the lock is valid', () => jobControl(shells));
    describe('when the lock expires', () => jobControlWithExpiry(shells));
  });

  describe.for(SHELLS.slice(0, 2))(
    'as without leasehold, with $system as /bin/sh',
    transparencyOfHelperShell,
  );
});
