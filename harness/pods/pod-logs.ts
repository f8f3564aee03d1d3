import { type ApiClient, ApiRequestError } from '../cluster/client.ts';

const maxWaitMilliseconds = 150_000;

/**
 * A log line of a container. If the line comes from the test application, the object also has the parsed JSON fields.
 */
export interface Line {
  readonly pod: string;
  readonly text: string;
  /** Unix time in milliseconds on the node's clock. 0 if the line is not from the test application. */
  readonly at: number;
  /** The name of the event. Empty if the line is not from the test application. */
  readonly event: string;
  readonly pid: number;
  readonly ppid: number;
  readonly fence?: string;
  /** The scheduled time of a job's run, in milliseconds since 1970. */
  readonly tick?: number;
  readonly session?: string;
  readonly lock?: string;
  readonly valid?: boolean;
  /** The Pods that responded during the last second. */
  readonly by?: readonly string[];
  readonly requests?: number;
  readonly perSecond?: number;
  readonly failed?: number;
  readonly failedTwice?: number;
  readonly slowestMs?: number;
  /** The age of the oldest unfinished request for an uncontended lock. A request finishes when its lock is released. */
  readonly waitingMs?: number;
  /**
   * The acquisitions of the contended lock that all Pods share. Each item has the fencing token, the start time and the
   * end time.
   */
  readonly holds?: readonly (readonly [fence: string, from: number, until: number])[];
}

interface Pod {
  readonly metadata: { readonly name: string; readonly uid: string };
  readonly status?: {
    readonly containerStatuses?: readonly {
      readonly containerID?: string;
      readonly state?: { readonly running?: object };
    }[];
  };
}

/** Collects the complete logs of all containers in a namespace. */
export class PodLogs {
  readonly lines: Line[] = [];
  readonly #client: ApiClient;
  readonly #pods: string;
  readonly #ending = new AbortController();
  readonly #followed = new Set<string>();
  readonly #ended = new Set<string>();
  readonly #listeners = new Set<() => void>();
  #failure: unknown;

  constructor(client: ApiClient, namespace: string) {
    this.#client = client;
    this.#pods = `/api/v1/namespaces/${namespace}/pods`;
  }

  /** Starts watching Pods, and follows the log of every container that starts afterwards. */
  async begin(): Promise<void> {
    const events = await this.#client.watch<Pod>(this.#pods, this.#ending.signal);
    void this.#followAll(events).catch((error: unknown) => {
      this.#failed(error);
    });
  }

  end(): void {
    this.#ending.abort();
  }

  /** Returns the test application's lines with this event, sorted by time. */
  events(event: string): Line[] {
    return this.lines.filter((line) => line.event === event).sort((a, b) => a.at - b.at);
  }

  /** Waits until at least `count` lines match, and returns them. */
  async until(
    what: string,
    matches: (line: Line) => boolean,
    count = 1,
  ): Promise<[Line, ...Line[]]> {
    let found: Line[] = [];
    await this.#untilTrue(what, () => {
      found = this.lines.filter(matches);
      return found.length >= Math.max(count, 1);
    });
    return found as [Line, ...Line[]];
  }

  /** Waits until the test application has logged this event `count` times. */
  async untilLogged(event: string, count = 1): Promise<[Line, ...Line[]]> {
    return this.until(event, (line) => line.event === event, count);
  }

  /** Waits until these Pods have terminated and their logs have been read completely. */
  async untilEnded(pods: readonly string[]): Promise<void> {
    await this.#untilTrue(`the last of ${pods.join(', ')}`, () =>
      pods.every((pod) => this.#ended.has(pod)),
    );
  }

  /** Returns all lines as text, for error messages. */
  text(): string {
    return this.lines.map(({ pod, text }) => `${pod}: ${text}`).join('\n');
  }

  async #followAll(events: AsyncIterable<{ readonly object: Pod }>): Promise<void> {
    for await (const { object } of events) {
      for (const { containerID = '', state } of object.status?.containerStatuses ?? []) {
        if (!state?.running || this.#followed.has(containerID)) continue;
        this.#followed.add(containerID);
        void this.#follow(object.metadata.name).catch((error: unknown) => {
          this.#failed(error);
        });
      }
    }
  }

  async #follow(pod: string): Promise<void> {
    const path = `${this.#pods}/${pod}/log?follow=true`;
    for await (const text of await this.#client.follow(path, this.#ending.signal)) {
      this.lines.push(lineOf(pod, text));
      this.#notify();
    }
    this.#ended.add(pod);
    this.#notify();
  }

  async #untilTrue(what: string, isTrue: () => boolean): Promise<void> {
    const timeout = AbortSignal.timeout(maxWaitMilliseconds);
    while (!isTrue()) {
      if (this.#failure !== undefined) throw this.#failure as Error;
      if (timeout.aborted)
        throw new Error(`timed out waiting for ${what} in the Pod logs:\n${this.text()}`);
      await this.#change(timeout);
    }
  }

  #failed(error: unknown): void {
    // A Pod may be deleted before its log is requested.
    const isGone = error instanceof ApiRequestError && error.status === 404;
    if (isGone || this.#ending.signal.aborted) return;
    this.#failure = error;
    this.#notify();
  }

  async #change(signal: AbortSignal): Promise<void> {
    await new Promise<void>((resolve) => {
      const listener = (): void => {
        this.#listeners.delete(listener);
        signal.removeEventListener('abort', listener);
        resolve();
      };
      this.#listeners.add(listener);
      signal.addEventListener('abort', listener);
    });
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

export function lineOf(pod: string, text: string): Line {
  const nothing = { at: 0, event: '', pid: 0, ppid: 0 };
  try {
    return { ...nothing, ...(JSON.parse(text) as Partial<Line>), pod, text };
  } catch {
    return { ...nothing, pod, text };
  }
}
