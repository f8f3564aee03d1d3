import { timeText } from '../harness/util/markdown.ts';

/** An event that the demo shows to the user. */
export type DemoEvent =
  | {
      readonly type: 'server';
      readonly url: string;
      readonly kubeconfig: string;
      /** The dashboard's URL, including its secret. */
      readonly page: string;
    }
  | {
      readonly type: 'started';
      readonly worker: string;
      readonly pid: number;
      readonly replaced: string | undefined;
    }
  | {
      readonly type: 'holds';
      readonly worker: string;
      readonly fence: bigint;
      readonly queue: readonly string[];
      readonly handover: { readonly from: string; readonly ms: number } | undefined;
    }
  | {
      readonly type: 'pod-runs';
      readonly pod: string;
      /** Undefined if somebody other than the operator has removed the Pod's gate. */
      readonly fence: string | undefined;
      readonly gated: readonly string[];
    }
  | { readonly type: 'leads'; readonly worker: string; readonly fence: bigint }
  | {
      readonly type: 'died';
      readonly worker: string;
      readonly signal: string;
      readonly held: boolean;
      readonly led: boolean;
    }
  | { readonly type: 'server-died'; readonly server: string; readonly signal: string }
  | { readonly type: 'orders-recovered'; readonly ms: number; readonly lost: number }
  | { readonly type: 'ended'; readonly worker: string }
  | {
      readonly type: 'frozen';
      readonly worker: string;
      /** The fencing token with which the worker was about to write. */
      readonly fence: bigint;
    }
  | { readonly type: 'thawed'; readonly worker: string; readonly ms: number }
  | {
      readonly type: 'recovered';
      readonly what: 'lock' | 'leadership';
      readonly from: string;
      readonly worker: string;
      readonly ms: number;
    }
  | {
      readonly type: 'refused';
      readonly worker: string;
      readonly what: 'account' | 'leader';
      readonly fence: bigint;
      readonly highest: bigint;
    };

/** An event with its time in milliseconds since the demo started. */
export interface TimedEvent {
  readonly at: number;
  readonly event: DemoEvent;
}

/** Formats a duration like `0:07`. */
export function clockText(ms: number): string {
  const seconds = Math.floor(ms / 1_000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`;
}

/** Formats a duration like `0:07.3`. */
export function momentText(ms: number): string {
  const tenths = Math.floor((ms % 1_000) / 100);
  return `${clockText(ms)}.${tenths}`;
}

/** Formats a duration in milliseconds or, above one second, in tenths of a second. */
export function durationText(ms: number): string {
  return ms < 10 ? `${ms.toFixed(1)} ms` : timeText(ms);
}

export function counted(count: number, one: string, many: string): string {
  return `${count} ${count === 1 ? one : many}`;
}

export function eventText(event: DemoEvent): string {
  switch (event.type) {
    case 'server':
      return `API server at ${event.url}; 2 lock servers and 5 workers start`;
    case 'started':
      return `${event.worker} starts, pid ${event.pid}${event.replaced === undefined ? '' : `, for ${event.replaced}`}`;
    case 'holds':
      return `${event.worker} holds the lock${handoverText(event.handover)}, fence ${event.fence}; ${queueText(event.queue)}`;
    case 'pod-runs':
      return `Pod ${event.pod} runs, fence ${event.fence ?? 'none'}; ${queueText(event.gated)}`;
    case 'leads':
      return `${event.worker} leads, fence ${event.fence}`;
    case 'died':
      return `${event.worker} is killed (${event.signal})${rolesText(event)}`;
    case 'server-died':
      return `${event.server} is killed (${event.signal}); it had the locks of some orders`;
    case 'orders-recovered':
      return `RECOVERED in ${durationText(event.ms)}: all orders can be locked; ${counted(event.lost, 'lock was', 'locks were')} lost`;
    case 'ended':
      return `${event.worker} exits gracefully, as its Pod was deleted`;
    case 'frozen':
      return `${event.worker} is frozen (SIGSTOP) while it holds the lock, about to write`;
    case 'thawed':
      return `${event.worker} resumes (SIGCONT) after ${durationText(event.ms)}, and writes`;
    case 'recovered':
      return `RECOVERED in ${durationText(event.ms)}: the ${event.what} of ${event.from} goes to ${event.worker}`;
    case 'refused':
      return `REFUSED: the write of ${event.worker}, its fence ${event.fence} is below ${event.highest}`;
  }
}

function handoverText(handover: { from: string; ms: number } | undefined): string {
  if (!handover) return '';
  return ` ${durationText(handover.ms)} after ${handover.from}`;
}

function queueText(queue: readonly string[]): string {
  return queue.length === 0 ? 'nobody waits' : `next ${queue.join(' ')}`;
}

function rolesText({ held, led }: { held: boolean; led: boolean }): string {
  if (held && led) return ' while it holds the lock and leads';
  if (held) return ' while it holds the lock';
  return led ? ' while it leads' : '';
}

/** Returns commands that inspect the demo from another terminal. */
export function commands(kubeconfig: string): readonly string[] {
  return [
    `kubectl --kubeconfig ${kubeconfig} get leases -w`,
    `node src/cli/main.ts ls --kubeconfig ${kubeconfig}`,
  ];
}
