import type {
  Card,
  Group,
  PanelEvent,
  Panel,
  PanelButton,
} from '../src/dashboard/shared/messages.ts';
import type { Board, WorkerRow } from './board.ts';
import { counted, durationText, type DemoEvent } from './events.ts';

export type WorkerFault = 'kill' | 'freeze';

/** The state of the web page's buttons for killing and freezing workers. */
export interface ManualState {
  /** The workers to kill or freeze the next time they hold the lock. */
  readonly chosen: ReadonlyMap<string, WorkerFault>;
  /** Maps each frozen worker to the fencing token of its pending write. */
  readonly frozenWith: ReadonlyMap<string, bigint>;
  readonly happened: readonly PanelEvent[];
  /** The newest event in the list. */
  readonly latest: DemoEvent | undefined;
  /** Whether the user injects the faults manually. If true, the demo injects no automatic faults. */
  readonly isManual: boolean;
  readonly canFreeze: boolean;
}

/** Builds the demo's panel for the dashboard. Has no side effects. */
export function panelOf(board: Board, manual: ManualState): Panel {
  return {
    title: manual.canFreeze ? 'Kill or freeze a worker' : 'Kill a worker',
    text: 'Five workers write to one account, and only the one that has the lock may write. With the lock it gets a fencing token: a number higher than all before.',
    hint: hintOf(board, manual),
    groups: [
      {
        title: 'Workers',
        text: '',
        cards: board.workers.map((worker) => workerCard(worker, board, manual)),
      },
      accountGroup(board),
      serverGroup(board),
    ],
    events: manual.happened,
  };
}

/** Explains what is happening now, or suggests what to do next. */
function hintOf({ lock, workers, ttlSeconds }: Board, manual: ManualState): string {
  const { holder, state } = lock;
  const { chosen, latest, isManual } = manual;
  const expires = `The lock expires after about ${ttlSeconds} s, and the next worker gets it.`;
  if (holder !== undefined && state === 'dead') {
    return `${holder} was killed while it had the lock. ${expires}`;
  }
  const frozen = workers.find((worker) => worker.state === 'frozen')?.name;
  if (frozen !== undefined) {
    return frozen === holder
      ? `${frozen} is frozen, just before it writes. ${expires}`
      : `${frozen} has lost the lock and does not know it. Resume it: it still writes, with its old token.`;
  }
  const [next] = chosen;
  if (next) {
    const [name, fault] = next;
    const how = fault === 'kill' ? 'is killed' : 'freezes';
    return `${name} ${how} at the worst moment: when it has the lock and is about to write.`;
  }
  if (latest?.type === 'refused') {
    return `The account has refused the late write of ${latest.worker}. It would have undone what others wrote meanwhile.`;
  }
  if (!manual.canFreeze)
    return 'Windows cannot freeze a process. To see freezes, run the demo in WSL.';
  return isManual
    ? 'Freeze a worker, wait until another one has the lock, and resume the frozen one.'
    : 'The demo kills and freezes workers by itself, until you press a button.';
}

function workerCard(worker: WorkerRow, board: Board, manual: ManualState): Card {
  const { name, state } = worker;
  const isFrozen = state === 'frozen';
  const isDisabled = state === 'starting' || state === 'dead' || manual.chosen.has(name);
  const freeze: PanelButton = isFrozen
    ? { label: 'Resume', act: `thaw ${name}`, isDisabled }
    : { label: 'Freeze', act: `freeze ${name}`, isDisabled };
  const kill: PanelButton = { label: 'Kill', act: `kill ${name}`, isDisabled };
  const buttons = manual.canFreeze ? [freeze, kill] : [kill];
  return { name, figure: '', ...stateOf(worker, board, manual), buttons };
}

function stateOf(
  { name, state }: WorkerRow,
  { lock }: Board,
  { chosen, frozenWith }: ManualState,
): Pick<Card, 'tone' | 'state' | 'text'> {
  const isHolder = lock.holder === name;
  const position = lock.queue.indexOf(name) + 1;
  const fault = chosen.get(name);
  const coming = fault && `${fault === 'kill' ? 'killed' : 'frozen'} at its next write`;
  switch (state) {
    case 'starting':
      return { tone: 'quiet', state: 'starting', text: 'a new process' };
    case 'dead':
      return { tone: 'bad', state: 'killed', text: isHolder ? 'has the lock' : 'is replaced' };
    case 'frozen': {
      const text = isHolder ? 'has the lock' : `old ${tokenText(frozenWith.get(name))}`;
      return { tone: 'warn', state: 'frozen', text };
    }
    case 'running': {
      if (isHolder) {
        return { tone: 'good', state: 'has the lock', text: coming ?? tokenText(lock.fence) };
      }
      if (position === 0) return { tone: 'quiet', state: 'idle', text: coming ?? 'between turns' };
      const where = position === 1 ? 'next in the queue' : `number ${position} in the queue`;
      return { tone: 'quiet', state: 'waiting', text: coming ?? where };
    }
  }
}

function accountGroup({ account: { deposits, token } }: Board): Group {
  return {
    title: 'Account',
    text: 'It refuses each write with a lower token than the last one it has accepted.',
    cards: [
      {
        name: 'last accepted token',
        tone: 'quiet',
        state: '',
        figure: numberText(token),
        text: counted(deposits, 'deposit', 'deposits'),
        buttons: [],
      },
    ],
  };
}

function serverGroup({ orders: { turns, servers } }: Board): Group {
  const times = `${numberText(turns)} ${turns === 1 ? 'time' : 'times'} so far`;
  return {
    title: 'Lock servers',
    text: `The workers also lock orders: ${times}. If one server is killed, the other one takes over.`,
    cards: servers.map(({ name, state }) => ({
      name,
      figure: '',
      text: '',
      tone: state === 'dead' ? 'bad' : 'quiet',
      state: state === 'dead' ? 'killed' : state === 'starting' ? 'starting' : 'serving',
      buttons: [{ label: 'Kill', act: `kill ${name}`, isDisabled: state !== 'running' }],
    })),
  };
}

/** Formats an event as a line on the page. Undefined for frequent events and for events about the leader. */
export function lineOf(event: DemoEvent): Omit<PanelEvent, 'at'> | undefined {
  switch (event.type) {
    case 'refused': {
      if (event.what !== 'account') return undefined;
      const { worker, fence, highest } = event;
      const text = `Late write of ${worker} with ${tokenText(fence)} refused: the account has accepted ${tokenText(highest)}.`;
      return { tone: 'good', text };
    }
    case 'recovered': {
      if (event.what !== 'lock') return undefined;
      const { from, worker, ms } = event;
      const text = `${worker} gets the lock of ${from}, after ${durationText(ms)}.`;
      return { tone: 'good', text };
    }
    case 'frozen': {
      const { worker, fence } = event;
      return { tone: 'warn', text: `${worker} frozen, about to write with ${tokenText(fence)}.` };
    }
    case 'thawed':
      return { tone: 'quiet', text: `${event.worker} resumes, after ${durationText(event.ms)}.` };
    case 'died': {
      const when = event.held ? ' while it had the lock' : '';
      return { tone: 'bad', text: `${event.worker} killed${when}.` };
    }
    case 'server-died':
      return { tone: 'bad', text: `${event.server} killed.` };
    case 'orders-recovered': {
      const text = `All orders can be locked again, after ${durationText(event.ms)}.`;
      return { tone: 'good', text };
    }
    case 'ended':
      return { tone: 'quiet', text: `${event.worker} ended: its Pod was deleted.` };
    case 'started': {
      const { worker, replaced } = event;
      if (replaced === undefined) return undefined;
      return { tone: 'quiet', text: `${worker} starts in place of ${replaced}.` };
    }
    default:
      return undefined;
  }
}

function tokenText(token: bigint | undefined): string {
  return token === undefined ? '' : `token ${numberText(token)}`;
}

function numberText(number: bigint | number): string {
  return number.toLocaleString('en');
}
