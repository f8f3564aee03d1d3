import type { Rules } from '../mutant.ts';

export const groups: Rules = {
  'members-follow-nobody': {
    section: 'docs/protocol/primitives.md#groups-and-shards',
    without: 'A dead process stays a member, and its shards have no owner.',
    file: 'src/primitives/group/neighbors.ts',
    find: 'others.slice(0, limit)',
    replace: '[]',
    shownBy: { scenario: 'shards', seeds: [1, 10] },
  },
  'shard-given-up-before-its-work-ends': {
    section: 'docs/protocol/primitives.md#groups-and-shards',
    without: "The next owner starts while the previous owner's work is still stopping.",
    file: 'src/primitives/shards/shard-worker.ts',
    find: 'await scope.run(() => this.#context.work(owned));',
    replace:
      'await Promise.race([scope.run(() => this.#context.work(owned)), firstAbort(signal)]);',
    shownBy: { scenario: 'shards', seeds: [1, 10], breaks: ['overlap'] },
  },
};
