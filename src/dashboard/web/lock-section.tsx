import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { holderOf, runsClient, type ReservationHolder } from '../../diagnosis/holder/holder.ts';
import { processName } from '../../diagnosis/holder/name.ts';
import { endReservation } from '../../diagnosis/holder/remedy.ts';
import type { Restart } from '../../diagnosis/holder/restart.ts';
import { stateInView } from '../../diagnosis/holder/state.ts';
import { editText } from '../../protocol/edited-reservation.ts';
import { parseTimestamp, permitsInUse, type Page } from '../shared/messages.ts';
import { cmd, commandText } from '../../cli-runtime/output/command-line.ts';
import { configuredText, metadataText, podHoldText } from '../../cli-runtime/output/holder-text.ts';
import { counted, durationText } from '../../cli-runtime/output/text.ts';
import type { PodLockView } from '../../inspect/pod-locks.ts';
import type { HolderView, LockView } from '../../inspect/views.ts';
import {
  Command,
  Facts,
  Liveness,
  Timestamp,
  nodeOf,
  Process,
  Section,
  State,
} from './components.tsx';
import { QueueSection } from './queue-section.tsx';
import { now } from './store.ts';
import { spanText } from './times.ts';

const MAX_HOLDERS = 20;

export function LockSection({
  view,
  queue,
  restarts,
}: { view: LockView } & Pick<Page, 'queue' | 'restarts'>) {
  const { holders, permits, probableHolders, paused } = view;
  // A lock server truncates the list of holders, so use the total that it reports.
  const { holding = holders.length } = view;
  const numbers = [...holders, ...view.queue].map(({ statedPermits }) => statedPermits);
  return (
    <>
      <Section title={holding > 1 ? `${holding} holders` : 'Holder'}>
        {paused && <p>Nobody can acquire the lock until it is resumed.</p>}
        {permits && !paused && (
          <p>
            {permitsInUse(permits)}
            {permits.resized && `; ${configuredText(permits.stated, numbers)}`}.
          </p>
        )}
        {holders.slice(0, MAX_HOLDERS).map((holder) => (
          <Holder
            key={holder.attempt}
            view={holder}
            lock={view}
            restart={restarts[holder.session]}
          />
        ))}
        {holding > MAX_HOLDERS && <p>And {holding - MAX_HOLDERS} more.</p>}
        {probableHolders.map((holder) => (
          <Facts
            key={holder.attempt}
            facts={[
              ['probable holder', processName(holder)],
              ['node', nodeOf(holder.pod)],
              ['process', runsClient(holderOf(holder)) && <Liveness state={stateInView(holder)} />],
            ]}
          />
        ))}
        {holders.length + probableHolders.length === 0 && <p class="calm">No holder.</p>}
      </Section>
      <QueueSection view={view} page={queue} />
    </>
  );
}

interface HolderProps {
  readonly view: HolderView;
  readonly lock: LockView;
  readonly restart: Restart | undefined;
}

function Holder({ view, lock, restart }: HolderProps): JSX.Element {
  const { namespace } = lock;
  const holder = holderOf(view);
  switch (holder.kind) {
    case 'process':
      return <ProcessHolder view={view} lock={lock} restart={restart} />;
    case 'pod':
      return <PodHolder holder={view} pod={holder.pod} lockNamespace={namespace} />;
    case 'reservation':
      return <ReservationFacts reservation={holder} since={view.since} namespace={namespace} />;
  }
}

function ProcessHolder({ view: holder, lock, restart }: HolderProps) {
  const { pod, fencingToken, since, releaseRequested, permits, mode, ttlSeconds } = holder;
  const ttl = lock.server === undefined ? durationText(ttlSeconds) : 'a few seconds';
  const reader = mode === 'shared' ? 'reader' : null;
  return (
    <Facts
      facts={[
        [
          pod === null ? 'process' : 'Pod',
          <Process entry={holder} namespace={lock.namespace} restart={restart} />,
        ],
        ['node', nodeOf(pod)],
        ['log', pod && <Command text={cmd`kubectl logs ${pod} -n ${lock.namespace}`} />],
        ['since', <Timestamp at={parseTimestamp(since)} />],
        [
          'until',
          stateInView(holder, restart) === 'live'
            ? `it is released, or ${ttl} after its process has died`
            : 'a waiter takes it over',
        ],
        ['lockDelay', holder.lockDelaySeconds > 0 && durationText(holder.lockDelaySeconds)],
        ['fence', fencingToken],
        // The buttons name the attempt if a process holds the lock more than once.
        ['attempt', lock.holders.length > 1 && holder.attempt],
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
