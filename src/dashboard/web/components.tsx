import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { processName } from '../../diagnosis/holder/name.ts';
import type { Restart } from '../../diagnosis/holder/restart.ts';
import { stateInView, type HolderState } from '../../diagnosis/holder/state.ts';
import type { Subject, Tone } from '../shared/messages.ts';
import { printable } from '../../cli-runtime/output/text.ts';
import type { EntryView } from '../../inspect/views.ts';
import { hashOf } from './route.ts';
import { subjectDetails, now } from './store.ts';
import { clockText, spanText } from './times.ts';

/** Shows a state as a colour and a text, never as a colour alone. */
export function State({ tone, children }: { tone: Tone; children: string }) {
  return <span class={`state ${tone}`}>{printable(children)}</span>;
}

/** Shows the time elapsed since a timestamp, and keeps it up to date. */
export function Age({ since }: { since: number | null }) {
  if (since === null) return null;
  // Format the tooltip only on hover, because a page may have many of these elements.
  const setTooltip = ({ currentTarget }: { currentTarget: HTMLElement }): void => {
    currentTarget.title = clockText(since, now.value);
  };
  return <time onPointerEnter={setTooltip}>{spanText(since, now.value)}</time>;
}

/**
 * Shows a timestamp as a time of day and as a relative time.
 *
 * @param mayBeFuture - if false, a future timestamp is attributed to clock skew and shown as "just now"
 */
export function Timestamp({
  at,
  mayBeFuture = false,
}: {
  at: number | null;
  mayBeFuture?: boolean;
}) {
  if (at === null) return <>unknown</>;
  const span = spanText(at, now.value);
  const isPast = at <= now.value || !mayBeFuture;
  const isNow = isPast && at > now.value - 1_000;
  return (
    <time>
      {clockText(at, now.value)}{' '}
      <small>{isNow ? 'just now' : isPast ? `${span} ago` : `in ${span}`}</small>
    </time>
  );
}

const HOLDER_TONES: Readonly<Partial<Record<HolderState, Tone>>> = { live: 'good', silent: 'warn' };

/** Shows whether a holder, waiter or candidate is alive. */
export function Liveness({ state }: { state: HolderState }) {
  return <State tone={HOLDER_TONES[state] ?? 'bad'}>{state === 'live' ? 'alive' : state}</State>;
}

/** Links to the process that holds or waits by this entry, and shows whether the process is alive. */
export function Process({
  entry,
  namespace,
  restart,
}: {
  entry: EntryView;
  namespace: string;
  restart?: Restart | undefined;
}) {
  return (
    <>
      <a href={hashOf({ kind: 'process', namespace, lease: entry.session })}>
        {printable(processName(entry))}
      </a>{' '}
      <Liveness state={stateInView(entry, restart)} />
    </>
  );
}

export function LockLink({ lock }: { lock: Omit<Subject, 'kind'> }) {
  return (
    <a class="link" href={hashOf({ ...lock, kind: 'lock' })}>
      {printable(lock.name)}
    </a>
  );
}

export function nodeOf(pod: string | null | undefined): string | undefined {
  return subjectDetails.value?.nodes[pod ?? ''];
}

export function Copy({ text, label = 'Copy' }: { text: string; label?: string }) {
  const [isCopied, setCopied] = useState(false);
  const copy = (): void => {
    void navigator.clipboard.writeText(text).then(() => {
      setCopied(true);
      setTimeout(() => setCopied(false), 2_000);
    });
  };
  return (
    <button type="button" class="plain" onClick={copy} title={text} aria-label={`Copy: ${text}`}>
      {isCopied ? 'Copied' : label}
    </button>
  );
}

export function Command({ text }: { text: string }) {
  return (
    <span class="command">
      <code>{text}</code>
      <Copy text={text} />
    </span>
  );
}

export function Section({ title, children }: { title: string; children: ComponentChildren }) {
  return (
    <section>
      <h2>{title}</h2>
      {children}
    </section>
  );
}

/** A list of names and values. Entries without a value are omitted. */
export function Facts({
  facts,
}: {
  facts: readonly (readonly [name: string, value: ComponentChildren])[];
}) {
  return (
    <dl>
      {facts
        .filter(
          ([, value]) => value !== null && value !== undefined && value !== '' && value !== false,
        )
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{typeof value === 'string' ? printable(value) : value}</dd>
          </div>
        ))}
    </dl>
  );
}

export interface Line {
  readonly key: string;
  readonly cells: readonly ComponentChildren[];
}

export function Table({ titles, lines }: { titles?: readonly string[]; lines: readonly Line[] }) {
  return (
    <table>
      {titles && (
        <thead>
          <tr>
            {titles.map((title) => (
              <th key={title}>{title}</th>
            ))}
          </tr>
        </thead>
      )}
      <tbody>
        {lines.map(({ key, cells }) => (
          <tr key={key}>
            {cells.map((cell, column) => (
              <td key={column}>{cell}</td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
