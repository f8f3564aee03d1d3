import { signal } from '@preact/signals';
import { useRef } from 'preact/hooks';
import { KINDS, keyOf, type Row, type Subject, type Trouble } from '../shared/messages.ts';
import { printable } from '../../cli-runtime/output/text.ts';
import { ActionButton } from './dialog.tsx';
import { Age, Command, State } from './parts.tsx';
import { hashOf } from './route.ts';
import { inPlace, matcherOf, slowest } from './shown-rows.ts';
import { isPointing, useOver } from './hooks.ts';
import { clock, connection, now, query, rows, setting, troubles } from './store.ts';
import { clockText, numberText, spanText } from './times.ts';

const MOST_AT_FIRST = 20;
const MOST_SLOW = 2;
const showsAll = signal(false);

/** The "Needs attention" list, most severe problem first. */
export function Attention() {
  const held = useRef<{ readonly choice: string; readonly lines: readonly Trouble[] }>(null);
  const { isOver, over } = useOver();
  const choice = query.value;
  const matches = matcherOf(choice);
  const found = troubles.value.filter((trouble) => rowsOf(trouble).some(matches));
  const isHeld = (isOver || isPointing.value) && held.current?.choice === choice;
  const all = isHeld ? inPlace(held.current?.lines ?? [], found) : found;
  held.current = { choice, lines: all };
  const open = all.filter(({ tone }) => tone !== 'good').length;
  const isSearch = choice.trim() !== '';
  const shown = showsAll.value ? all : all.slice(0, MOST_AT_FIRST);
  // Always render this element: if it were removed under the pointer, it would get no `pointerleave` event.
  return (
    <div class="steady" {...over}>
      {(all.length > 0 || !isSearch) && (
        <section aria-labelledby="attention">
          <h1 id="attention">Needs attention {open > 0 && <span class="count">{open}</span>}</h1>
          {open === 0 && !isSearch && <Calm />}
          <ul class="troubles">
            {shown.map((trouble) => (
              <Line key={trouble.id} trouble={trouble} />
            ))}
          </ul>
          {shown.length < all.length && (
            <button type="button" onClick={() => (showsAll.value = true)}>
              Show {all.length - shown.length} more
            </button>
          )}
        </section>
      )}
    </div>
  );
}

function subjectsOf(trouble: Trouble): readonly Subject[] {
  return trouble.locks ?? [trouble];
}

/** Converts a problem to rows for the search, which then also matches its description. */
function rowsOf(trouble: Trouble): Row[] {
  const { sentence: who, affected: words } = trouble;
  return subjectsOf(trouble).map((one): Row => ({ ...trouble, ...one, who, waiting: 0, words }));
}

function Calm() {
  const { state, since } = connection.value;
  if (state === 'waiting') return <p class="calm">Reading the Leases …</p>;
  if (state !== 'live') {
    return <p class="calm">Unknown since {clockText(since, clock.value)}.</p>;
  }
  const { namespace, isNamespaceMissing } = setting.value ?? {};
  // If a Lease has appeared, the namespace has been created in the meantime.
  if (isNamespaceMissing && rows.value.size === 0) {
    return (
      <p class="calm">
        <State tone="warn">{`Namespace ${namespace ?? ''} does not exist.`}</State> Check -n and the
        context.
      </p>
    );
  }
  const seconds = Math.max(0, Math.round((now.value - since) / 1_000));
  const slow = slowest(rows.value, now.value);
  return (
    <p class="calm">
      {slow.length === 0 ? <State tone="good">Nothing is stuck.</State> : 'Nothing is stuck.'}{' '}
      {slow.slice(0, MOST_SLOW).map((row) => (
        <span key={keyOf(row)}>
          <a href={hashOf(row)}>{printable(row.name)}</a>: {waitText(row.waiting)}{' '}
          {spanText(row.waitsSince ?? now.value, now.value)}.{' '}
        </span>
      ))}
      {slow.length > MOST_SLOW &&
        `${numberText(slow.length - MOST_SLOW)} more locks have a queue. `}
      Checked {seconds} s ago.
    </p>
  );
}

function waitText(waiting: number): string {
  return waiting === 1 ? '1 waiting for' : `${numberText(waiting)} waiting for up to`;
}

function Line({ trouble }: { trouble: Trouble }) {
  const { tone, state, kind, namespace, since, sentence, affected, action, command } = trouble;
  const subjects = subjectsOf(trouble);
  return (
    <li>
      <State tone={tone}>{state}</State>
      <div class="what">
        {subjects.map((one, index) => (
          <span key={keyOf(one)}>
            {index > 0 && ', '}
            <a href={hashOf(one)}>{printable(one.name)}</a>
          </span>
        ))}
        <small>
          {subjects.length === 1 ? KINDS[kind][0] : KINDS[kind][1].toLowerCase()} in {namespace}
        </small>
      </div>
      <div class="why">
        {printable(sentence)}
        {affected !== '' && <small>{printable(affected)}</small>}
        {command !== undefined && <Command text={command} />}
      </div>
      <span class="age">
        <Age since={since} />
      </span>
      <span class="do">
        {action && setting.value?.isReadOnly === false ? (
          <ActionButton action={action} />
        ) : (
          <a class="button" href={hashOf(trouble)}>
            Details
          </a>
        )}
      </span>
    </li>
  );
}
