import { computed, signal } from '@preact/signals';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { keyOf, KINDS, type ServerSearchResult, type Kind, type Row } from '../shared/messages.ts';
import { printable } from '../../cli-runtime/output/text.ts';
import { usePolling, useHover, useScrollAnchor } from './hooks.ts';
import { Age, Copy, State } from './components.tsx';
import { useRestoredPosition } from './position.ts';
import { request } from './requests.ts';
import { hashOf } from './route.ts';
import { lockNamesIn, search } from './search.ts';
import {
  countsOf,
  keepOrder,
  refreshInPlace,
  visibleRange,
  withRows,
  type Rows,
} from './shown-rows.ts';
import {
  isInSelectedNamespace,
  now,
  query,
  route,
  rows,
  config,
  problemByKey,
  selectedNamespace,
} from './store.ts';
import { clockText, numberText, spanText } from './times.ts';

const SEARCH_SERVERS_EVERY_MS = 2_000;
const DEBOUNCE_MS = 250;
const MAX_NAMES = 10;
/** The titles are row 1. */
const FIRST_ROW_INDEX = 2;
const NO_RESULTS: ServerSearchResult = { rows: [], problems: [] };

/** Search results from the lock servers. */
const served = signal(NO_RESULTS);
const hasServers = computed(() => [...rows.value.values()].some(({ kind }) => kind === 'server'));
/** The rows from Leases, plus the search results from lock servers. */
const all = computed((): Rows => {
  const found = served.value.rows;
  return found.length === 0 ? rows.value : withRows(rows.value, found);
});

function findOnServers(wanted: string): Promise<ServerSearchResult> {
  const names = new Set([wanted, ...lockNamesIn(wanted)].filter(Boolean));
  return request<ServerSearchResult>(['found', ...[...names].slice(0, MAX_NAMES)]);
}

/** Polls the lock servers for the current search while the list is shown. */
function useServerSearch(): void {
  const wanted = hasServers.value ? query.value.trim() : '';
  const find = (): Promise<ServerSearchResult> => findOnServers(wanted);
  const found = usePolling(wanted, find, SEARCH_SERVERS_EVERY_MS, DEBOUNCE_MS) ?? NO_RESULTS;
  useEffect(() => {
    served.value = found;
  }, [found]);
}

const selectedKind = signal<Kind | undefined>(undefined);
const isSearch = computed(() => query.value.trim() !== '');
const matching = computed(() => {
  const listed = [...all.value.values()].filter(
    (row) => isInSelectedNamespace(row) && (isSearch.value || !row.isPast),
  );
  return search(listed, query.value);
});
const counts = computed(() => countsOf(matching.value));
const kinds = computed(() => countsOf([...rows.value.values()].filter(({ isPast }) => !isPast)));

/** The rows to list. Processes appear only in search results, or if their kind is selected. */
const found = computed(() => {
  const isWanted = ({ kind }: Row): boolean =>
    selectedKind.value === undefined
      ? isSearch.value || kind !== 'process'
      : kind === selectedKind.value;
  return matching.value.filter(isWanted);
});

const isFocusRequested = signal(false);

export function focusFirstRow(): void {
  showSearchResults();
  isFocusRequested.value = true;
}

/** Shows the list for a search. The kind that was selected earlier is out of sight on other pages, so it is dropped. */
export function showSearchResults(): void {
  if (!route.value) return;
  selectedKind.value = undefined;
  location.hash = '#/';
}

export async function openFirstRow(): Promise<void> {
  const wanted = query.value.trim();
  if (wanted === '') return;
  // The best match may be on a lock server that has not been queried yet.
  if (hasServers.value && found.value[0]?.name !== wanted) {
    const { hash } = location;
    const result = await findOnServers(wanted).catch(() => NO_RESULTS);
    if (query.value.trim() !== wanted || location.hash !== hash) return;
    served.value = result;
  }
  const first = found.value[0] ?? matching.value[0];
  if (first) location.hash = hashOf(first);
}

/** The media query for the narrow layout. This query and the row heights below must match page.css. */
const NARROW = matchMedia('(max-width: 700px)');
const heightOf = (): number => (NARROW.matches ? 60 : 40);

export function List() {
  useServerSearch();
  const { isOver, over } = useHover();
  const count = Object.values(counts.value).reduce((sum, one) => sum + one, 0);
  const processes = isSearch.value ? 0 : (counts.value.process ?? 0);
  const isShown = (kind: Kind): boolean =>
    kind in kinds.value || kind in counts.value || kind === selectedKind.value;
  return (
    <section aria-label="Everything" class="steady" {...over}>
      <nav class="kinds" aria-label="Kinds">
        <KindButton kind={undefined} title="All" count={count - processes} />
        {(Object.keys(KINDS) as Kind[]).filter(isShown).map((kind) => (
          <KindButton
            key={kind}
            kind={kind}
            title={KINDS[kind][1]}
            count={counts.value[kind] ?? 0}
          />
        ))}
      </nav>
      <Table isNear={isOver} />
    </section>
  );
}

function KindButton({
  kind,
  title,
  count,
}: {
  kind: Kind | undefined;
  title: string;
  count: number;
}) {
  return (
    <button
      type="button"
      class="plain"
      aria-pressed={selectedKind.value === kind}
      onClick={() => (selectedKind.value = kind)}
    >
      {title} <span class="count">{numberText(count)}</span>
    </button>
  );
}

/** Renders only the visible rows. The rows do not move while the pointer is over the table. */
function Table({ isNear }: { isNear: boolean }) {
  const list = useRef<HTMLDivElement>(null);
  const rendered = useRef<{ choice: string; order: readonly Row[]; to: number }>(null);
  const { isOver, over } = useHover();
  const [, redraw] = useState(0);
  useEffect(() => {
    let planned = 0;
    const plan = (): void => {
      cancelAnimationFrame(planned);
      planned = requestAnimationFrame(() => redraw((count) => count + 1));
    };
    addEventListener('scroll', plan, { passive: true });
    addEventListener('resize', plan);
    plan();
    return () => {
      removeEventListener('scroll', plan);
      removeEventListener('resize', plan);
    };
  }, []);

  const choice = `${selectedKind.value ?? ''} ${selectedNamespace.value} ${query.value}`;
  const last = rendered.current?.choice === choice ? rendered.current : null;
  const isFrozen = isOver && last !== null;
  const order = useMemo(
    () => (isFrozen ? keepOrder(last.order, found.value, last.to) : found.value),
    [isFrozen, found.value],
  );
  useRestoredPosition(true);
  useScrollAnchor(isNear && order.length > 0, () => list.current);
  const wantsFocus = isFocusRequested.value;
  useEffect(() => {
    if (!wantsFocus) return;
    const rowGroup = order.length === 0 ? null : list.current;
    // The first row is rendered only once it is near the window.
    if (!rowGroup || focusRow(rowGroup, FIRST_ROW_INDEX)) isFocusRequested.value = false;
    else scrollBy(0, rowGroup.getBoundingClientRect().top - innerHeight / 2);
  });
  const height = heightOf();
  const above = -(list.current?.getBoundingClientRect().top ?? 0);
  const { from, to } = visibleRange(order.length, height, above, innerHeight);
  rendered.current = { choice, order, to };
  const seen = order.slice(from, to);
  const shown = isFrozen ? refreshInPlace(seen, all.value) : seen;
  return (
    <div {...over}>
      {order.length === 0 ? (
        <EmptyList />
      ) : (
        <div role="table" aria-label="All" aria-rowcount={order.length + 1}>
          <div role="row" aria-rowindex={1} class="head">
            {['State', 'Name', 'Namespace', 'Kind', 'Who', 'For', 'Next'].map((title) => (
              <span key={title} role="columnheader">
                {title}
              </span>
            ))}
          </div>
          <div
            ref={list}
            role="rowgroup"
            class="rows"
            style={{ height: `${order.length * height}px` }}
            onKeyDown={moveFocus}
          >
            {shown.map((row, index) => (
              <Line key={keyOf(row)} row={row} index={from + index} top={(from + index) * height} />
            ))}
          </div>
        </div>
      )}
    </div>
  );
}

function EmptyList() {
  const kind = selectedKind.value && KINDS[selectedKind.value][1];
  const scope = config.value?.namespace ?? selectedNamespace.value;
  const where = scope === '' ? '' : ` in namespace ${scope}`;
  if (!isSearch.value) {
    if (kind)
      return (
        <p class="calm">
          {kind}: none{where}.
        </p>
      );
    const { namespace, isNamespaceMissing } = config.value ?? {};
    return (
      <p class="calm">
        No lock, election or job is in use{selectedNamespace.value && where}.
        {/* Most users may not read namespaces, so a mistyped name is not always detected. */}
        {namespace &&
          !isNamespaceMissing &&
          ` If you expected results, check the name of namespace ${namespace}.`}
      </p>
    );
  }
  if (kind && matching.value.length > 0) return <p class="calm">{kind}: no match.</p>;
  return (
    <p class="calm">
      No match{where}. If you searched for a Pod, it has ended or uses no lock. The search covers
      everything that is in use now, and locks that were used since the dashboard started.
      {hasServers.value && ' To find a lock on a lock server, enter its full name.'}
      {served.value.problems.map((problem) => (
        <small key={problem}> {printable(problem)}.</small>
      ))}
    </p>
  );
}

/** Moves the focus between rows with the arrow keys. */
function moveFocus(event: KeyboardEvent): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  const row = (event.target as HTMLElement).closest<HTMLElement>('[aria-rowindex]');
  if (step === undefined || !row) return;
  const next = Number(row.ariaRowIndex) + step;
  event.preventDefault();
  if (next < FIRST_ROW_INDEX) document.querySelector<HTMLElement>('header input')?.focus();
  else if (row.parentElement) focusRow(row.parentElement, next);
}

/** Returns false if that row is not rendered. */
function focusRow(rowGroup: HTMLElement, index: number): boolean {
  const row = rowGroup.querySelector(`[aria-rowindex="${index}"]`);
  if (!row) return false;
  row.querySelector('a')?.focus({ preventScroll: true });
  row.scrollIntoView({ block: 'nearest' });
  const headerBottom = document.querySelector('header')?.getBoundingClientRect().bottom ?? 0;
  scrollBy(0, Math.min(0, row.getBoundingClientRect().top - headerBottom));
  return true;
}

function NextRun({ at }: { at: number }) {
  return (
    <time title={clockText(at, now.value)}>runs in {spanText(Math.min(now.value, at), at)}</time>
  );
}

function Line({ row, index, top }: { row: Row; index: number; top: number }) {
  const { name, kind, namespace, who, note, since, waiting, nextRun, command } = row;
  const { state, tone } = problemByKey.value.get(keyOf(row)) ?? row;
  return (
    <div role="row" aria-rowindex={index + FIRST_ROW_INDEX} style={{ top: `${top}px` }}>
      <span role="cell" class="is">
        <State tone={tone}>{state}</State>
      </span>
      <span role="cell" class="name">
        <a href={hashOf(row)}>{printable(name)}</a>
      </span>
      <span role="cell" class="namespace" title={namespace}>
        {namespace}
      </span>
      <span role="cell" class="kind">
        {KINDS[kind][0]}
      </span>
      <span role="cell" class="who">
        {printable(who)}
        {note !== undefined && <small> {note}</small>}
        {command !== undefined && <Copy text={command} label="Copy command" />}
      </span>
      <span role="cell" class="age">
        <Age since={since} />
      </span>
      <span role="cell" class="waiting">
        {waiting > 0 && `${numberText(waiting)} waiting`}
        {nextRun !== undefined && !['late', 'overrun'].includes(state) && <NextRun at={nextRun} />}
      </span>
    </div>
  );
}
