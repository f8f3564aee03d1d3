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

  start(args: readonly string[], environment: Readonly<Record<string, string>> = {}): Program {
    return Program.spawn(this.#program, args, {
      ...environment,
      KUBECONFIG: join(this.#directory, 'kubeconfig'),
      KUBECACHEDIR: join(this.#directory, 'cache'),
    });
  }

  /** @param input - sent to stdin as JSON, for `-f -` */
  run(
    args: readonly string[],
    input?: unknown,
    environment?: Readonly<Record<string, string>>,
  ): Promise<Finished> {
    const { child, finished } = this.start(args, environment);
    child.stdin?.end(input === undefined ? undefined : JSON.stringify(input));
    return finished;
  }

  /** Runs kubectl and returns its output. Throws if it fails. */
  async expect(args: string, input?: unknown): Promise<string> {
    const { code, output, errors } = await this.run(args.split(' '), input);
    if (code !== 0) throw new Error(`kubectl ${args}: ${errors}${output}`);
    return output;
  }
}
