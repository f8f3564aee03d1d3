import type { Rules } from '../mutant.ts';

export const modes: Rules = {
  'reader-beside-writer': {
    section: 'docs/protocol/locks.md#modes',
    without: 'A reader is granted the lock beside a writer.',
    file: 'src/protocol/mode.ts',
    find: "if (entry.mode === 'shared') return holders.every(isAlike);",
    replace:
      "if (entry.mode === 'shared') return holders.every((other) => isAlike(other) || holders.length === 1);",
    shownBy: { scenario: 'readers', seeds: [1, 20], breaks: ['two-holders'] },
  },
  'limit-of-a-holder-ignored': {
    section: 'docs/protocol/locks.md#modes',
    without: 'A caller with a higher number exceeds the limit of a holder.',
    file: 'src/protocol/mode.ts',
    find: 'all.every((one) => weight <= limitOf(one, resized))',
    replace: 'weight <= limitOf(entry, resized)',
    shownBy: { scenario: 'permits', seeds: [1, 20] },
  },
  'permits-not-counted': {
    section: 'docs/protocol/locks.md#modes',
    without: 'Permits are granted although none are left.',
    file: 'src/protocol/mode.ts',
    find: 'weightOf(all)',
    replace: 'weightOf([entry])',
    shownBy: { scenario: 'permits', seeds: [1, 20] },
  },
  'many-are-passed': {
    section: 'docs/protocol/locks.md#modes',
    without: 'Waiters for few permits overtake those for many.',
    file: 'src/protocol/settle.ts',
    find: 'else if (waiting === 0 && !blocked',
    replace: 'else if (!blocked',
    shownBy: { scenario: 'permits', seeds: [1, 40] },
  },
  'enters-past-the-queue': {
    section: 'docs/protocol/locks.md#acquire',
    without: 'New readers join the present ones while a writer waits, which may take forever.',
    file: 'src/primitives/lock/writes.ts',
    find: '[...record.queue, entry]',
    replace: '[entry]',
    shownBy: { scenario: 'readers', seeds: [1, 40] },
  },
  'waits-reject-before-all-is-given-up': {
    section: 'docs/protocol/locks.md#callbacks',
    without:
      'The first rejected wait crashes a program without a `catch`, and its locks stay taken for a TTL.',
    file: 'src/client/shutdown.ts',
    find: 'this.proxy.delayUntil(this.#hooks.untilAllClosed?.(this.closed) ?? this.closed, maxDelayMs);',
    replace: '',
    shownBy: { scenario: 'rollouts', seeds: [1, 20] },
  },
  'expired-hold-stays-valid': {
    section: 'docs/protocol/locks.md#hold-time-limit',
    without: 'The next caller in the process begins while the first one still relies on the lock.',
    file: 'src/primitives/hold/hold.ts',
    find: `
      #expire(): void {
        if (this.#state !== 'held') return;
    `,
    replace: `
      #expire(): void {
        if (this.loss || this.#state !== 'held') return;
        this.#expireOnce();
        this.#state = 'held';
      }

      #expireOnce(): void {
    `,
    shownBy: { scenario: 'limits', seeds: [1, 20] },
  },
};
