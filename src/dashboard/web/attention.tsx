import { signal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { KINDS, keyOf, type Row, type Subject, type Problem } from '../shared/messages.ts';
import { printable } from '../../cli-runtime/output/text.ts';
import { ActionButton } from './dialog.tsx';
import { Age, Command, State } from './components.tsx';
import { hashOf } from './route.ts';
import { search } from './search.ts';
import { mergeInPlace, slowest } from './shown-rows.ts';
import { isListHovered, useHover } from './hooks.ts';
import {
  clock,
  connection,
  isInSelectedNamespace,
  now,
  query,
  rows,
  config,
  problemByKey,
  problems,
  selectedNamespace,
} from './store.ts';
import { clockText, numberText, spanText } from './times.ts';

const MAX_INITIAL_PROBLEMS = 20;
const MAX_SLOW_LOCKS = 2;
const MAX_NAME_LENGTH = 64;
const showsAll = signal(false);

/** The "Needs attention" list, most severe problem first. */
export function Attention() {
  const frozen = useRef<{ readonly filter: string; readonly lines: readonly Problem[] }>(null);
  const { isOver, over } = useHover();
  const found = problems.value
    .filter(isInSelectedNamespace)
    .filter((problem) => search(rowsOf(problem), query.value).length > 0);
  const filter = `${selectedNamespace.value} ${query.value}`;
  const isFrozen = (isOver || isListHovered.value) && frozen.current?.filter === filter;
  const all = isFrozen ? mergeInPlace(frozen.current?.lines ?? [], found) : found;
  frozen.current = { filter, lines: all };
  const open = found.filter(({ tone }) => tone !== 'good').length;
  const isSearch = query.value.trim() !== '';
  const shown = showsAll.value ? all : all.slice(0, MAX_INITIAL_PROBLEMS);
  // Always render this element. If the element were removed while hovered, the browser would never send `pointerleave`.
  return (
    <div class="steady" {...over}>
      {(all.length > 0 || !isSearch) && (
        <section aria-labelledby="attention">
          <h1 id="attention">Needs attention {open > 0 && <span class="count">{open}</span>}</h1>
          {open === 0 && !isSearch && <NoProblems />}
          <ul class="troubles">
            {shown.map((problem) => (
              <ProblemLine key={problem.id} problem={problem} isFrozen={isFrozen} />
            ))}
          </ul>
          {shown.length < all.length && (
            <button type="button" onClick={() => (showsAll.value = true)}>
              Show {all.length - shown.length} more
            </button>
          )}
          {open > 0 && !isSearch && <OtherSlowQueues />}
        </section>
      )}
    </div>
  );
}

function subjectsOf(problem: Problem): readonly Subject[] {
  return problem.locks ?? [problem];
}

/**
 * Converts a problem to list rows, so that the search filter for rows also works for problems. The rows include the
 * problem's description, so that text is searchable too.
 */
function rowsOf(problem: Problem): Row[] {
  const { sentence: who, affected: searchTerms } = problem;
  return subjectsOf(problem).map((one): Row => ({
    ...problem,
    ...one,
    who,
    waiting: 0,
    searchTerms,
  }));
}

function NoProblems() {
  const { state, since } = connection.value;
  if (state === 'waiting') return <p class="calm">Loading Leases …</p>;
  if (state !== 'live') {
    return <p class="calm">Unknown since {clockText(since, clock.value)}.</p>;
  }
  const { namespace, isNamespaceMissing } = config.value ?? {};
  // `isNamespaceMissing` may be outdated: if there are any rows, the namespace has been created since.
  if (isNamespaceMissing && rows.value.size === 0) {
    return (
      <p class="calm">
        <State tone="warn">{`Namespace ${namespace ?? ''} does not exist.`}</State> Check -n and the
        context.
      </p>
    );
  }
  const seconds = Math.max(0, Math.round((now.value - since) / 1_000));
  const verdict = `Nothing is stuck${selectedNamespace.value && ` in namespace ${selectedNamespace.value}`}.`;
  const slow = slowLocks();
  return (
    <p class="calm">
      {slow.length === 0 ? <State tone="good">{verdict}</State> : verdict}{' '}
      <SlowQueues slow={slow} />
      Checked {seconds} s ago.
    </p>
  );
}

/** The locks with a slow queue, except those that are listed as problems. */
function slowLocks(): Row[] {
  const slow = slowest([...rows.value.values()].filter(isInSelectedNamespace), now.value);
  return slow.filter((row) => !problemByKey.value.has(keyOf(row)));
}

function OtherSlowQueues() {
  const slow = slowLocks();
  return (
    slow.length > 0 && (
      <p class="calm">
        Slow queues. <SlowQueues slow={slow} />
      </p>
    )
  );
}

function SlowQueues({ slow }: { slow: readonly Row[] }) {
  const others = slow.length - MAX_SLOW_LOCKS;
  return (
    <>
      {slow.slice(0, MAX_SLOW_LOCKS).map((row) => (
        <span key={keyOf(row)}>
          <a href={hashOf(row)}>{printable(row.name)}</a>: {waitText(row.waiting)}{' '}
          {spanText(row.waitsSince ?? now.value, now.value)}.{' '}
        </span>
      ))}
      {others > 0 &&
        `${numberText(others)} more ${others === 1 ? 'lock has' : 'locks have'} a queue. `}
    </>
  );
}

function waitText(waiting: number): string {
  return waiting === 1 ? '1 waiting for' : `${numberText(waiting)} waiting for up to`;
}

/** Keeps both ends of a long name, because similar names often differ only at the end. */
function shortened(name: string): string {
  const characters = Array.from(name);
  if (characters.length <= MAX_NAME_LENGTH) return name;
  return `${characters.slice(0, 24).join('')}…${characters.slice(-12).join('')}`;
}

function ProblemLine({ problem, isFrozen }: { problem: Problem; isFrozen: boolean }) {
  const { tone, state, kind, namespace, since, sentence, affected, action, command } = problem;
  const subjects = subjectsOf(problem);
  const line = useRef<HTMLLIElement>(null);
  // A problem that has ended has less text. The buttons below it must not move.
  useLayoutEffect(() => {
    if (!line.current) return;
    const { height } = line.current.getBoundingClientRect();
    line.current.style.minHeight = isFrozen ? `${height}px` : '';
  });
  return (
    <li ref={line}>
      <State tone={tone}>{state}</State>
      <div class="what">
        {subjects.map((one, index) => (
          <span key={keyOf(one)}>
            {index > 0 && ', '}
            <a href={hashOf(one)} title={printable(one.name)}>
              {printable(shortened(one.name))}
            </a>
          </span>
        ))}
        <small>
          {subjects.length === 1 ? KINDS[kind][0] : KINDS[kind][1].toLowerCase()} in {namespace}
        </small>
      </div>
      <div class="why">
        {printable(sentence.replaceAll(problem.name, () => shortened(problem.name)))}
        {problem.isPodProblem && (
          <small class="remedy">What to do: {printable(problem.remedy)}</small>
        )}
        {affected !== '' && <small>{printable(affected)}</small>}
        {command !== undefined && <Command text={command} />}
      </div>
      <span class="age">
        <Age since={since} />
      </span>
      <span class="do">
        {action && config.value?.isReadOnly === false ? (
          <ActionButton action={action} />
        ) : (
          <a class="button" href={hashOf(problem)}>
            Details
          </a>
        )}
      </span>
    </li>
  );
}
