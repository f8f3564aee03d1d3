import { EventEmitter, once } from 'node:events';
import { createInterface } from 'node:readline';
import { findElector } from './binaries.ts';
import { SupervisedProcess } from '../process/process.ts';

export interface ElectorOptions {
  readonly kubeconfigPath: string;
  readonly namespace: string;
  readonly name: string;
  readonly identity: string;
  /** Default: 15,000. */
  readonly leaseDurationMilliseconds?: number;
  /** Default: 10,000. */
  readonly renewDeadlineMilliseconds?: number;
  /** Default: 2,000. */
  readonly retryPeriodMilliseconds?: number;
  /** Default: none, as in client-go. controller-runtime uses half of the renew deadline. */
  readonly requestTimeoutMilliseconds?: number;
  /** Default: false, as in client-go. */
  readonly releaseOnCancel?: boolean;
}

export interface ElectorEvent {
  readonly type: 'started-leading' | 'stopped-leading' | 'new-leader';
  /** The time of the event in Unix milliseconds, comparable with `performance.timeOrigin`. */
  readonly unixMilliseconds: number;
  readonly leader: string;
}

/** The command line of another library's candidate. It has the flags and events of the client-go elector, but no commands. */
export type ElectorProgram = readonly [string, ...string[]];

/** Starts a candidate in a process of its own, by default client-go's. */
export async function startElector(
  options: ElectorOptions,
  program?: ElectorProgram,
): Promise<Elector> {
  const [command, ...first] = program ?? [await findElector()];
  const flags: Record<string, string | undefined> = {
    kubeconfig: options.kubeconfigPath,
    namespace: options.namespace,
    name: options.name,
    identity: options.identity,
    'lease-duration': toGoDuration(options.leaseDurationMilliseconds),
    'renew-deadline': toGoDuration(options.renewDeadlineMilliseconds),
    'retry-period': toGoDuration(options.retryPeriodMilliseconds),
    'request-timeout': toGoDuration(options.requestTimeoutMilliseconds),
    'release-on-cancel': String(options.releaseOnCancel ?? false),
  };
  const process = await SupervisedProcess.start({
    command,
    arguments: [
      ...first,
      ...Object.entries(flags)
        .filter(([, value]) => value !== undefined)
        .map(([name, value]) => `--${name}=${String(value)}`),
    ],
  });
  return new Elector(process);
}

/** A candidate process that runs client-go, and the events that it has reported. */
export class Elector {
  readonly #process: SupervisedProcess;
  readonly #events: ElectorEvent[] = [];
  readonly #changes = new EventEmitter();
  #log = '';
  #ended = false;

  constructor(process: SupervisedProcess) {
    this.#process = process;
    const { stdin, stdout, stderr } = process.child;
    if (!stdin || !stdout || !stderr) throw new TypeError('an elector needs pipes');
    const lines = createInterface({ input: stdout });
    lines.on('line', (line) => {
      this.#events.push(parseEvent(line));
      this.#changes.emit('change');
    });
    lines.on('close', () => {
      this.#ended = true;
      this.#changes.emit('change');
    });
    stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#log = (this.#log + text).slice(-10_000);
    });
    // Ignore the error from writing a command to a process that has just exited.
    stdin.on('error', () => undefined);
  }

  /** The events so far, oldest first. */
  get events(): readonly ElectorEvent[] {
    return this.#events;
  }

  /**
   * Waits for an event of this type, by default its first occurrence.
   *
   * @throws Error if the elector exits first.
   */
  async waitFor(type: ElectorEvent['type'], occurrence = 1): Promise<ElectorEvent> {
    for (;;) {
      const event = this.#events.filter((one) => one.type === type)[occurrence - 1];
      if (event) return event;
      if (this.#ended) throw new Error(`the elector exited without ${type}\n${this.#log}`);
      await once(this.#changes, 'change');
    }
  }

  /** Ends the term and campaigns again after a pause, by default one retry period. */
  release(pauseMilliseconds?: number): void {
    const pause = toGoDuration(pauseMilliseconds) ?? '';
    this.#process.child.stdin?.write(`release ${pause}\n`);
  }

  /** Ends the term and the process. */
  async quit(): Promise<void> {
    this.#process.child.stdin?.write('quit\n');
    await this.#process.exited;
  }

  /** Kills the process without releasing the Lease. */
  async kill(): Promise<void> {
    await this.#process.end();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}

/** Parses a line that the client-go program has printed to stdout. */
export function parseEvent(line: string): ElectorEvent {
  const event = JSON.parse(line) as {
    type: ElectorEvent['type'];
    unixNanoseconds: string;
    leader: string;
  };
  return {
    type: event.type,
    unixMilliseconds: Number(BigInt(event.unixNanoseconds) / 1000n) / 1000,
    leader: event.leader,
  };
}

function toGoDuration(milliseconds: number | undefined): string | undefined {
  return milliseconds === undefined ? undefined : `${milliseconds}ms`;
}
