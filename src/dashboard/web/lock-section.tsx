import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { holderOf, runsClient, type ReservationHolder } from '../../diagnosis/holder/holder.ts';
import { processName } from '../../diagnosis/holder/name.ts';
import { endReservation } from '../../diagnosis/holder/remedy.ts';
import { editText } from '../../protocol/edited-reservation.ts';
import { parseTimestamp, type QueuePage } from '../shared/messages.ts';
import { cmd, commandText } from '../../cli-runtime/output/command-line.ts';
import { metadataText, podHoldText } from '../../cli-runtime/output/holder-text.ts';
import { counted, durationText } from '../../cli-runtime/output/text.ts';
import type { PodLockView } from '../../inspect/pod-locks.ts';
import type { HolderView, LockView } from '../../inspect/views.ts';
import { Command, Facts, Timestamp, nodeOf, Process, Section, State } from './components.tsx';
import { QueueSection } from './queue-section.tsx';
import { now } from './store.ts';
import { spanText } from './times.ts';

const MAX_HOLDERS = 20;

export function LockSection({ view, queue }: { view: LockView; queue: QueuePage }) {
  const { holders, permits, probableHolders } = view;
  // A lock server truncates the list of holders, so use the total that it reports.
  const { holding = holders.length } = view;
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
          <Holder key={holder.attempt} view={holder} lock={view} />
        ))}
        {holding > MAX_HOLDERS && <p>And {holding - MAX_HOLDERS} more.</p>}
        {probableHolders.map((holder) => (
          <Facts
            key={holder.attempt}
            facts={[
              ['probable holder', processName(holder)],
              ['node', nodeOf(holder.pod)],
              [
                'process',
                runsClient(holderOf(holder)) &&
                  (holder.sessionState === 'live' ? 'alive and renewing' : holder.sessionState),
              ],
            ]}
          />
        ))}
        {holders.length + probableHolders.length === 0 && <p class="calm">No holder.</p>}
      </Section>
      <QueueSection view={view} page={queue} />
    </>
  );
}

function Holder({ view, lock }: { view: HolderView; lock: LockView }): JSX.Element {
  const { namespace } = lock;
  const holder = holderOf(view);
  switch (holder.kind) {
    case 'process':
      return <ProcessHolder holder={view} lock={lock} />;
    case 'pod':
      return <PodHolder holder={view} pod={holder.pod} lockNamespace={namespace} />;
    case 'reservation':
      return <ReservationFacts reservation={holder} since={view.since} namespace={namespace} />;
  }
}

function ProcessHolder({ holder, lock }: { holder: HolderView; lock: LockView }) {
  const { pod, fencingToken, since, releaseRequested, permits, mode, ttlSeconds } = holder;
  const ttl = lock.server === undefined ? durationText(ttlSeconds) : 'a few seconds';
  const reader = mode === 'shared' ? 'reader' : null;
  return (
    <Facts
      facts={[
        [pod === null ? 'process' : 'Pod', <Process entry={holder} namespace={lock.namespace} />],
        ['node', nodeOf(pod)],
        ['log', pod && <Command text={cmd`kubectl logs ${pod} -n ${lock.namespace}`} />],
        ['since', <Timestamp at={parseTimestamp(since)} />],
        [
          'until',
          holder.sessionState === 'live'
            ? `it is released, or ${ttl} after its process has died`
            : 'a waiter takes it over',
        ],
        ['fence', fencingToken],
        [
          permits === null ? 'holds as' : 'holds',
          permits === null ? reader : counted(permits, 'permit'),
        ],
        ['release requested', releaseRequested === '' ? 'yes' : releaseRequested],
        ['metadata', holder.metadata === null ? 'none' : <code>{metadataText(holder)}</code>],
      ]}
    />
  );
}

export function ReservationFacts({
  reservation,
  since,
  namespace,
}: {
  reservation: ReservationHolder;
  since: string | null;
  namespace: string;
}) {
  const [{ command }] = endReservation(reservation, namespace);
  return (
    <Facts
      facts={[
        ['reserved by', reservation.owner],
        ['reason', reservation.reason],
        ['since', <Timestamp at={parseTimestamp(since)} />],
        ['fence', reservation.fencingToken],
        ['edited', reservation.edit && editText(reservation.edit)],
        ['to end it', command && <Command text={commandText(command)} />],
      ]}
    />
  );
}

/** A Pod that holds the lock by its label. */
function PodHolder({
  holder,
  pod,
  lockNamespace,
}: {
  holder: HolderView;
  pod: PodLockView;
  lockNamespace: string;
}) {
  const { namespace, name, status, node, remainingSeconds } = pod;
  // Subtracting from the page's clock keeps the remaining time current without a reload.
  const endsAt = useMemo(
    () => (remainingSeconds === null ? null : now.peek() + remainingSeconds * 1_000),
    [pod],
  );
  const left = endsAt === null ? '' : ` (${spanText(Math.min(now.value, endsAt), endsAt)} left)`;
  return (
    <Facts
      facts={[
        [
          'Pod',
          <>
            {name}{' '}
            {status !== null && (
              <State tone={status === 'Running' ? 'good' : 'warn'}>{status}</State>
            )}
          </>,
        ],
        ['namespace', namespace !== lockNamespace && namespace],
        ['node', node ?? nodeOf(holder.pod)],
        ['log', <Command text={cmd`kubectl logs ${name} -n ${namespace}`} />],
        ['since', <Timestamp at={parseTimestamp(holder.since)} />],
        ['holds it', podHoldText(pod) + left],
        ['fence', holder.fencingToken],
        ['holds as', holder.mode === 'shared' && 'reader'],
      ]}
    />
  );
}
