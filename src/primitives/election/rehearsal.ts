import { setImmediate } from 'node:timers';
import { SILENT } from '../../kube/lease/announcer.ts';
import type { Clock } from '../../util/clock.ts';
import { createdSpec, released } from '../../protocol/election-lease.ts';
import { microTime, type Lease } from '../../protocol/lease.ts';
import { Principal } from '../../kube/principal.ts';
import { Works } from '../../util/works.ts';
import { readAnswer } from '../../kube/transport/response.ts';
import { leaseApi } from '../../kube/lease/lease-api.ts';
import type { Outcome } from '../../kube/outcome.ts';
import type { KubeRequest, Requests } from '../../kube/transport/transport.ts';
import type { WatchStream } from '../../kube/informer/watch-stream.ts';
import { Election } from './election.ts';
import { electionSettings } from './options.ts';

const NAME = 'rehearsal';

/**
 * Plays a change of leaders in memory: a candidate waits for a leader, leads after it, and closes. The engine has then
 * compiled that code before the first real change, during which nobody leads. Sends nothing.
 */
export async function rehearse(clock: Clock): Promise<void> {
  const parts = { clock, random: () => 0, observe: () => undefined };
  const settings = electionSettings({}, 'next');
  const api = leaseApi(new Memory(clock), NAME, settings.renewDeadline);
  const name = { lease: NAME, original: NAME };
  const unused = (): Promise<never> => Promise.reject(new Error('nobody asks a rehearsal'));
  const status = { ofLease: unused, ofServed: unused };
  const context = { api, parts, name, status, principal: new Principal(), announcer: SILENT };
  const election = new Election(context, new Works(), settings);
  let closing: Promise<void> | undefined;
  await election.run(() => {
    // Inside the work, as on SIGTERM.
    closing = election.close();
  });
  await closing;
}

/** One Lease, whose leader releases it as soon as somebody watches it. */
class Memory implements Requests {
  #lease: Lease;
  #version = 1;

  constructor(clock: Clock) {
    const spec = createdSpec('last', 15, microTime(clock.wall()));
    this.#lease = { metadata: { name: NAME, uid: 'uid', resourceVersion: '1' }, spec };
  }

  request<T>({ body }: KubeRequest): Promise<Outcome<T>> {
    if (body) this.#store(JSON.parse(JSON.stringify(body)) as Lease);
    const answer = Buffer.from(JSON.stringify(this.#lease));
    return Promise.resolve(readAnswer<T>(200, {}, answer));
  }

  openWatch(): Promise<Outcome<WatchStream>> {
    let end = (): void => undefined;
    const body: WatchStream = {
      read: (onBytes, onEnd) => {
        end = onEnd;
        onBytes(eventOf('ADDED', this.#lease));
        onBytes(INITIAL_EVENTS_END);
        const now = this.#lease.spec?.renewTime ?? '';
        setImmediate(() => {
          this.#store(released(this.#lease, now, 'stopped'));
          onBytes(eventOf('MODIFIED', this.#lease));
        });
      },
      pause: () => undefined,
      resume: () => undefined,
      close: () => end(),
    };
    return Promise.resolve({ kind: 'done', body, serverTime: undefined });
  }

  close(): void {
    // There is no connection.
  }

  #store(lease: Lease): void {
    this.#version += 1;
    const resourceVersion = String(this.#version);
    this.#lease = { ...lease, metadata: { ...lease.metadata, resourceVersion } };
  }
}

const INITIAL_EVENTS_END = Buffer.from(
  `{"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"1","annotations":{"k8s.io/initial-events-end":"true"}}}}\n`,
);

function eventOf(type: string, object: Lease): Buffer {
  return Buffer.from(`${JSON.stringify({ type, object })}\n`);
}
