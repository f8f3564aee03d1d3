import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import { findRelease } from '../../../harness/util/released-build.ts';
import { Build } from './build.ts';
import { nameOf, type AnyCell } from './cells.ts';
import type { Score } from './verdict.ts';

const FILE = join(import.meta.dirname, 'best-scores.json');

/** The best scores of any release. Against only the last one, a slow regression over several would go unnoticed. */
export class BestScores implements AsyncDisposable {
  readonly #scores = JSON.parse(readFileSync(FILE, 'utf8')) as Record<string, Score>;
  #release: Build | undefined;

  /** Returns the best mean over the first `seeds` seeds. If none is recorded, the last release sets it. */
  async get(cell: AnyCell, seeds: number): Promise<Score> {
    return this.#scores[keyOf(cell, seeds)] ?? (await this.record(cell, seeds));
  }

  /** Runs the last release, and keeps whichever figures are better. */
  async record(cell: AnyCell, seeds: number): Promise<Score> {
    this.#release ??= new Build(join(await findRelease(), 'dist/index.js'));
    const score = await this.#release.meanScore(cell, seeds);
    const best = this.#scores[keyOf(cell, seeds)] ?? score;
    return (this.#scores[keyOf(cell, seeds)] = {
      successes: Math.max(best.successes, score.successes),
      lostHolds: Math.min(best.lostHolds, score.lostHolds),
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#release) return;
    await this.#release[Symbol.asyncDispose]();
    const options = { ...(await resolveConfig(FILE)), filepath: FILE };
    writeFileSync(FILE, await format(JSON.stringify(this.#scores), options));
  }
}

function keyOf(cell: AnyCell, seeds: number): string {
  return `${nameOf(cell)}, ${seeds} ${seeds === 1 ? 'seed' : 'seeds'}`;
}
