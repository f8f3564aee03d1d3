import type { Rules } from '../mutant.ts';

export const modes: Rules = {
  'reader-beside-writer': {
    rule: '`shared` everybody but `shared`',
    without: 'A reader is granted the lock beside a writer.',
    file: 'src/protocol/mode.ts',
    find: "if (entry.mode === 'shared') return holders.every(isAlike);",
    replace:
      "if (entry.mode === 'shared') return holders.every((other) => isAlike(other) || holders.length === 1);",
    shownBy: { scenario: 'readers', seeds: [1, 20], breaks: ['two-holders'] },
  },
  'permits-of-two-sizes': {
    rule: '`permit` entries with the same limit hold together',
    without: 'Programs that state different numbers of permits hold more than either allows.',
    file: 'src/protocol/mode.ts',
    find: '&& hasSameLimit(other, entry, resized)',
    replace: '',
    shownBy: { test: 'test/standalone/locks/semaphore.test.ts' },
  },
  'permits-not-counted': {
    rule: 'hold together while their weights add up to that limit at most',
    without: 'Permits are granted although none are left.',
    file: 'src/protocol/mode.ts',
    find: 'weightOf([...holders, entry])',
    replace: 'weightOf([entry])',
    shownBy: { scenario: 'permits', seeds: [1, 20] },
  },
  'resizing-ignored': {
    rule: 'settle uses `limit` as the number of permits',
    without: 'A semaphore that somebody has made smaller admits as many holders as before.',
    file: 'src/protocol/mode.ts',
    find: 'resized && resized.stated === of ? resized.limit : (of ?? 0)',
    replace: 'of ?? 0',
    shownBy: { test: 'test/standalone/repair/resize.test.ts' },
  },
  'rollout-disagrees': {
    rule: 'Entries whose `of` equals `limit` have the same limit, so they share these permits',
    without: 'Calls fail while a rollout changes the number of permits.',
    file: 'src/protocol/mode.ts',
    find: 'limitOf(a, resized) === limitOf(b, resized)',
    replace: 'a.of === b.of',
    shownBy: { test: 'test/standalone/locks/permits-rollout.test.ts' },
  },
  'pause-ignored': {
    rule: 'While the limit is 0, settle grants the lock to no entry of any mode',
    without: 'A paused lock is granted during maintenance.',
    file: 'src/protocol/mode.ts',
    find: 'if (isPausedFor(entry, resized)) return false;',
    replace: '',
    shownBy: { test: 'test/standalone/locks/pause.test.ts' },
  },
  'resized-record-is-deleted': {
    rule: 'Settle does not delete an empty record that has this annotation',
    without: 'When nobody holds permits, the limit that somebody has set is forgotten.',
    file: 'src/protocol/settle.ts',
    find: 'record.resized !== undefined ||',
    replace: '',
    shownBy: { test: 'test/standalone/repair/resize.test.ts' },
  },
  'many-are-passed': {
    rule: 'Only the first in the queue may be granted, so nobody is overtaken',
    without: 'Waiters for few permits overtake those for many.',
    file: 'src/protocol/settle.ts',
    find: 'else if (waiting === 0 && !blocked',
    replace: 'else if (!blocked',
    shownBy: { scenario: 'permits', seeds: [1, 40] },
  },
  'enters-past-the-queue': {
    rule: 'If settle would grant the lock to a new last waiter at once',
    without: 'New readers join the present ones while a writer waits, which may take forever.',
    file: 'src/primitives/lock/writes.ts',
    find: '[...record.queue, entry]',
    replace: '[entry]',
    shownBy: { scenario: 'readers', seeds: [1, 40] },
  },
  'enter-without-doubt': {
    rule: 'Like a CREATE, this write may be in doubt',
    without: 'A wait is cancelled, and a late write adds its entry.',
    file: 'src/primitives/lock/acquisition.ts',
    find: "markIfInDoubt(this.#target, this.#attempt, 'enter', outcome);",
    replace: '',
    shownBy: { test: 'test/standalone/locks/read-write-lock.test.ts' },
  },
  'downgrade-out-of-the-record': {
    rule: 'The holder writes `mode=shared` into its entry by compare-and-swap',
    without:
      'The old entry leaves the record before the new one is in it, and a writer gets the lock in between.',
    file: 'src/primitives/lock/own-entry.ts',
    find: 'const annotations = { [HOLDER_PREFIX + id]: text };',
    replace: 'const annotations = { [HOLDER_PREFIX + id]: null };',
    shownBy: { test: 'test/standalone/locks/read-write-lock.test.ts' },
  },
  'metadata-patch-without-its-test': {
    rule: "That patch tests the `uid` and the text of the holder's own entry",
    without:
      'A late patch restores a released entry, which exceeds the permits and blocks a waiter.',
    file: 'src/protocol/entry-patch.ts',
    find: 'test(path, holder.text),',
    replace: '',
    shownBy: { test: 'test/standalone/locks/published-limit.test.ts' },
  },
  'extend-leaves-no-gap': {
    rule: 'Holders leave a common gap / a stream of them can starve a compare-and-swap',
    without: 'A try never gets a free permit.',
    file: 'src/primitives/lock/metadata-batch.ts',
    find: 'slotsMs: 500',
    replace: 'slotsMs: 900',
    shownBy: { test: 'test/standalone/crowds/extending-holders.test.ts' },
  },
  'extend-patches-each-hold': {
    rule: 'The holds of one process share a patch',
    without: 'The patches pile up in the API server, and a waiter cannot even join.',
    file: 'src/primitives/lock/metadata-publisher.ts',
    find: 'batch?.patch',
    replace: 'undefined',
    shownBy: { test: 'test/standalone/crowds/extending-holders.test.ts' },
  },
  'extend-delays-past-limit': {
    rule: 'A holder skips no cycle if its published limit is less than 3 s away',
    without: 'A valid hold looks overdue.',
    file: 'src/primitives/lock/metadata-publisher.ts',
    find: 'MIN_PUBLISHED_LEFT_MS = 3_000',
    replace: 'MIN_PUBLISHED_LEFT_MS = -Infinity',
    shownBy: { test: 'test/standalone/crowds/extending-holders.test.ts' },
  },
  'extend-delays-shorter-limit': {
    rule: 'A growing limit waits',
    without: 'Others rely on a limit that no longer applies.',
    file: 'src/primitives/lock/metadata-publisher.ts',
    find: '!isGrowing ||',
    replace: '',
    shownBy: { test: 'test/standalone/crowds/extending-holders.test.ts' },
  },
  'downgraded-still-writes': {
    rule: 'It stops relying on exclusive access before it sends this write',
    without: 'The holder relies on exclusive access while others already read.',
    file: 'src/primitives/hold/held.ts',
    find: "this.#end('downgrading');",
    replace: 'this.#cancelExpiry();',
    shownBy: { test: 'test/standalone/locks/read-write-lock.test.ts' },
  },
  'disagreement-is-not-told': {
    rule: 'A client fails instead of joining if it and a live entry have different limits',
    without:
      'Programs that state different numbers of permits exclude each other, and get no error.',
    file: 'src/primitives/lock/spec-conflict.ts',
    find: 'conflictingEntries(record, spec, context.deaths.isDead).length > 0',
    replace: 'false',
    shownBy: { test: 'test/standalone/locks/semaphore.test.ts' },
  },
  'cohort-never-gives-way': {
    rule: 'After 16 turns in a row the process lets other waiters go first',
    without: 'Other processes wait as long as this one has callers for the lock.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'if (this.#turns < this.#queueCheckTurn) return true;',
    replace: 'return true;',
    shownBy: { test: 'test/standalone/locks/cohort.test.ts' },
  },
  'waits-reject-before-all-is-given-up': {
    rule: 'A client that closes releases its locks',
    without:
      'The first rejected wait crashes a program without a `catch`, and its locks stay taken for a TTL.',
    file: 'src/client/leasehold.ts',
    find: 'this.#proxy.delayUntil(this.#untilAllClosed(this.#core.closed), maxDelayMs);',
    replace: '',
    shownBy: { scenario: 'rollouts', seeds: [1, 20] },
  },
  'closed-before-its-work-ends': {
    rule: 'but not before work under them has ended',
    without: 'Another process gets the lock while work that was told to stop still writes.',
    file: 'src/primitives/hold/held.ts',
    find: 'do await this.#work.stop(reason); while (this.#work.isRunning);',
    replace: 'void this.#work.stop(reason);',
    shownBy: { test: 'test/standalone/client/close.test.ts' },
  },
  'expired-hold-stays-valid': {
    rule: 'From then on the hold is not valid',
    without: 'The next caller in the process begins while the first one still relies on the lock.',
    file: 'src/primitives/hold/held.ts',
    find: `
      #expire(): void {
        if (this.#state !== 'held') return;
        this.#end('lost');
    `,
    replace: `
      #expire(): void {
        if (this.loss) return;
        this.#cancelExpiry();
    `,
    shownBy: { scenario: 'limits', seeds: [1, 20] },
  },
  'expired-hold-is-kept': {
    rule: 'The client releases it when the callback of `run` has ended, or after 5 s',
    without: 'Work that does not stop keeps the lock from all others.',
    file: 'src/primitives/hold/held.ts',
    find: 'if (graceMs === 0) void this.#releaseEntry();',
    replace: 'this.#endGrace();',
    shownBy: { test: 'test/standalone/locks/at-most.test.ts' },
  },
  'asked-to-release-goes-on': {
    rule: 'passes the lock to no other caller of its process',
    without: 'The lock stays in the process as long as callers there want it.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: '&& !this.isReleaseRequested',
    replace: '',
    shownBy: { test: 'test/standalone/locks/release-request.test.ts' },
  },
};
