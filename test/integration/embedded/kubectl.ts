import { join } from 'node:path';
import { Program, type Finished } from '../../../harness/process/program.ts';

/** Runs the real kubectl with the `kubeconfig` file in the given directory. */
export class Kubectl {
  readonly #program: string;
  readonly #directory: string;

  constructor(program: string, directory: string) {
    this.#program = program;
    this.#directory = directory;
  }

  start(words: readonly string[], environment: Readonly<Record<string, string>> = {}): Program {
    return Program.spawn(this.#program, words, {
      ...environment,
      KUBECONFIG: join(this.#directory, 'kubeconfig'),
      KUBECACHEDIR: join(this.#directory, 'cache'),
    });
  }

  /** @param input - sent to stdin as JSON, for `-f -` */
  run(
    words: readonly string[],
    input?: unknown,
    environment?: Readonly<Record<string, string>>,
  ): Promise<Finished> {
    const { child, finished } = this.start(words, environment);
    child.stdin?.end(input === undefined ? undefined : JSON.stringify(input));
    return finished;
  }

  /** Runs kubectl and returns its output. Throws if it fails. */
  async expect(words: string, input?: unknown): Promise<string> {
    const { code, output, errors } = await this.run(words.split(' '), input);
    if (code !== 0) throw new Error(`kubectl ${words}: ${errors}${output}`);
    return output;
  }
}
