import type { Rules } from '../mutant.ts';

export const state: Rules = {
  'own-write-not-looked-up': {
    section: 'docs/protocol/primitives.md#state',
    without: 'The response to a write is lost, and the writer adds its value again.',
    file: 'src/primitives/state/batch.ts',
    find: 'own?.sequence === write.sequence',
    replace: 'own?.sequence === write.sequence && this.#kind.needsOwnWrite === true',
    shownBy: { scenario: 'shared', seeds: [1, 20], breaks: ['counted-once', 'passed-early'] },
  },
  'trips-with-one-missing': {
    section: 'docs/protocol/primitives.md#state',
    without: 'Some parties pass before all have arrived.',
    file: 'src/primitives/state/barrier-kind.ts',
    find: 'if (arrived.size < parties)',
    replace: 'if (arrived.size < parties - 1)',
    shownBy: { scenario: 'shared', seeds: [1, 5], breaks: ['passed-early'] },
  },
};
