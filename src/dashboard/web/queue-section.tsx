import { QUEUE_PAGE_SIZE, type QueuePage, type Waiter } from '../shared/messages.ts';
import { metadataText, podHoldText } from '../../cli-runtime/output/holder-text.ts';
import { counted, printable } from '../../cli-runtime/output/text.ts';
import type { LockView } from '../../inspect/views.ts';
import { Age, Process, Section } from './components.tsx';
import { queueQuery } from './store.ts';
import { numberText } from './times.ts';

const UNLISTED_PODS = {
  all: '',
  some: 'More Pods may be waiting, in namespaces where you cannot list Pods.',
  none: 'More Pods may be waiting. To see them, you need the verbs list and watch on pods.',
};

/** Shows one page of a lock's waiters. Thousands of Pods may wait for one lock. */
export function QueueSection({ view, page }: { view: LockView; page: QueuePage }) {
  // A lock server truncates the queue, so use the total that it reports.
  const { waiting = view.queue.length } = view;
  const { search } = queueQuery.value;
  const unlisted = view.pods?.failure
    ? `More Pods may be waiting: ${view.pods.failure}.`
    : UNLISTED_PODS[view.pods?.listed ?? 'all'];
  return (
    <Section title={waiting === 0 ? 'Queue' : `Queue of ${numberText(waiting)}`}>
      {(waiting > QUEUE_PAGE_SIZE || search !== '') && <Pager page={page} />}
      {page.waiters.length === 0 ? (
        <p class="calm">{search === '' ? 'No waiters.' : 'No waiter has this name.'}</p>
      ) : (
        <ol class="log waiters">
          {page.waiters.map((waiter) => (
            <WaiterLine key={waiter.position} waiter={waiter} lock={view} />
          ))}
        </ol>
      )}
      {view.server !== undefined && waiting > view.queue.length && (
        <p class="calm">The lock server lists only the first {view.queue.length}.</p>
      )}
      {unlisted !== '' && <p class="calm">{unlisted}</p>}
    </Section>
  );
}

function Pager({ page: { from, matches, waiters } }: { page: QueuePage }) {
  const { search } = queueQuery.value;
  const end = from + waiters.length;
  return (
    <div class="pager">
      <input
        value={search}
        aria-label="Find a waiter"
        placeholder="Find a waiter"
        spellcheck={false}
        onInput={({ currentTarget }) =>
          (queueQuery.value = { from: 0, search: currentTarget.value })
        }
      />
      {matches > 0 && (
        <small>{`${numberText(from + 1)}–${numberText(end)} of ${numberText(matches)}`}</small>
      )}
      <button
        type="button"
        disabled={from === 0}
        onClick={() => (queueQuery.value = { from: from - QUEUE_PAGE_SIZE, search })}
      >
        Previous
      </button>
      <button
        type="button"
        disabled={end >= matches}
        onClick={() => (queueQuery.value = { from: end, search })}
      >
        Next
      </button>
    </div>
  );
}

function WaiterLine({ waiter, lock }: { waiter: Waiter; lock: LockView }) {
  const { position, name, permits, mode, since, podLock, entry } = waiter;
  const hasOptions =
    podLock &&
    (podLock.until !== 'end' ||
      podLock.untilExited !== undefined ||
      podLock.atMostSeconds !== null);
  const notes = [
    // Each Pod takes one permit.
    permits !== null && !podLock && counted(permits, 'permit'),
    mode === 'shared' && 'reader',
    hasOptions && `will hold it ${podHoldText(podLock)}`,
    entry && metadataText(entry),
  ];
  return (
    <li>
      <span class="count">{numberText(position)}</span>
      <span>
        {entry && !podLock ? <Process entry={entry} namespace={lock.namespace} /> : printable(name)}
        <small>{notes.filter(Boolean).join(', ')}</small>
      </span>
      <Age since={since} />
    </li>
  );
}
