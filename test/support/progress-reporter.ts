import { DefaultReporter, type TestModule, type TestSpecification } from 'vitest/node';

const PROGRESS_STEPS = 10;

/** Reports failures like Vitest's default reporter, but lists no files or tests that pass. */
export default class ProgressReporter extends DefaultReporter {
  #total = 0;
  #finished = 0;

  override onTestRunStart(specifications: readonly TestSpecification[]): void {
    super.onTestRunStart(specifications);
    this.#total = specifications.length;
  }

  protected override printTestModule(module: TestModule): void {
    if (module.state() === 'failed') super.printTestModule(module);
    this.#finished += 1;
    // In a terminal, Vitest shows the progress itself.
    if (!this.isTTY && this.#finished % Math.ceil(this.#total / PROGRESS_STEPS) === 0) {
      this.log(`${this.#finished} of ${this.#total} files`);
    }
  }

  /** `runProjects` prints the summary. Vitest's own would count the tests that are not selected as skipped. */
  override reportTestSummary(): void {}
}
