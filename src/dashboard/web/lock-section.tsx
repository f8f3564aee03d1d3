import { parseTimestamp, nameOfProcess } from '../shared/messages.ts';
import { cmd } from '../../cli-runtime/output/command-line.ts';
import { counted, metadataText } from '../../cli-runtime/output/mode-text.ts';
import { durationText, printable } from '../../cli-runtime/output/text.ts';
import type { EntryView, HolderView, LockView, WaiterView } from '../../inspect/views.ts';
import { Age, Command, Facts, Timestamp, nodeOf, Section, State } from './components.tsx';
import { hashOf } from './route.ts';

const MAX_HOLDERS = 20;
const MAX_WAITERS = 100;

export function LockSection({ view }: { view: LockView }) {
  const { holders, queue, permits, probableHolders } = view;
  // A lock server truncates the lists of holders and waiters, so use the totals that it reports.
  const { holding = holders.length, waiting = queue.length } = view;
  return (
    <>
      <Section title={holding > 1 ? `${String(holding)} holders` : 'Holder'}>
        {permits && (
          <p>
            {permits.held} of {permits.limit} permits are in use
            {permits.resized && `; its clients are configured with ${String(permits.stated)}`}.
          </p>
        )}
        {holders.slice(0, MAX_HOLDERS).map((holder) => (
          <Holder key={holder.attempt} holder={holder} lock={view} />
        ))}
        {holding > MAX_HOLDERS && <p>And {holding - MAX_HOLDERS} more.</p>}
        {probableHolders.map((holder) => (
          <Facts
            key={holder.attempt}
            facts={[
              ['probably', nameOfProcess(holder)],
              ['node', nodeOf(holder.pod)],
              [
                'process',
                holder.sessionState === 'live' ? 'alive and renewing' : holder.sessionState,
              ],
            ]}
          />
        ))}
        {holders.length + probableHolders.length === 0 && <p class="calm">No holder.</p>}
      </Section>
      <Section title={waiting === 0 ? 'Queue' : `Queue of ${String(waiting)}`}>
        {queue.length === 0 ? (
          <p class="calm">No waiters.</p>
        ) : (
          <ol class="log queue">
            {queue.slice(0, MAX_WAITERS).map((waiter) => (
              <Waiter key={waiter.attempt} waiter={waiter} lock={view} />
            ))}
          </ol>
        )}
        {waiting > MAX_WAITERS && <p>And {waiting - MAX_WAITERS} more.</p>}
      </Section>
    </>
  );
}

function Holder({ holder, lock }: { holder: HolderView; lock: LockView }) {
  const { pod, fence, since, releaseRequested, permits, mode, ttlSeconds } = holder;
  const ttl = lock.server === undefined ? durationText(ttlSeconds) : 'a few seconds';
  const reader = mode === 'shared' ? 'reader' : null;
  return (
    <Facts
      facts={[
        [pod === null ? 'process' : 'Pod', <Process entry={holder} lock={lock} />],
        ['node', nodeOf(pod)],
        ['log', pod && <Command text={cmd`kubectl logs ${pod} -n ${lock.namespace}`} />],
        ['since', <Timestamp at={parseTimestamp(since)} />],
        [
          'until',
          holder.sessionState === 'live'
            ? `it is released, or ${ttl} after its process has died`
            : 'a waiter takes it over',
        ],
        ['fence', fence],
        ['holds as', permits === null ? reader : counted(permits, 'permit')],
        ['release requested', releaseRequested === '' ? 'yes' : releaseRequested],
        ['metadata', holder.metadata === null ? 'none' : <code>{metadataText(holder)}</code>],
      ]}
    />
  );
}

function Process({ entry, lock: { namespace } }: { entry: EntryView; lock: LockView }) {
  const { session, sessionState, silentSeconds } = entry;
  const isSilent = sessionState === 'live' && silentSeconds !== null;
  return (
    <>
      <a href={hashOf({ kind: 'process', namespace, lease: session })}>
        {printable(nameOfProcess(entry))}
      </a>{' '}
      <State tone={sessionState !== 'live' ? 'bad' : isSilent ? 'warn' : 'good'}>
        {sessionState !== 'live' ? sessionState : isSilent ? 'silent' : 'alive'}
      </State>
    </>
  );
}

function Waiter({ waiter, lock }: { waiter: WaiterView; lock: LockView }) {
  const { permits, mode, since } = waiter;
  return (
    <li>
      <Age since={parseTimestamp(since)} />
      <span>
        <Process entry={waiter} lock={lock} />
        <small>
          {permits !== null && `${counted(permits, 'permit')} `}
          {mode === 'shared' && 'reader '}
          {metadataText(waiter)}
        </small>
      </span>
    </li>
  );
}
