import type { Page, Span } from '../shared/messages.ts';
import { durationText, printable } from '../../cli-runtime/output/text.ts';
import { Chart } from './chart.tsx';
import { Section, State } from './components.tsx';
import { now } from './store.ts';
import { clockText, spanText } from './times.ts';

const MAX_LINES = 50;

/** Shows holders and waiters as a chart, and the holders also as a list. */
export function Timeline({ spans, waits }: Pick<Page, 'spans' | 'waits'>) {
  return (
    <Section title="Timeline">
      <Chart spans={spans} waits={waits} />
      {spans.length === 0 && <p class="calm">No holder since the dashboard started.</p>}
      <ol class="log spans">
        {spans.slice(0, MAX_LINES).map((span) => (
          <Line key={`${span.who} ${String(span.since)} ${String(span.until)}`} span={span} />
        ))}
      </ol>
    </Section>
  );
}

function Line({ span }: { span: Span }) {
  const { who, since, until, ending, tone, waitedSeconds } = span;
  const waited = waitedSeconds === null ? '' : `, after a wait of ${durationText(waitedSeconds)}`;
  return (
    <li>
      <time>{since === null ? 'earlier' : clockText(since, now.value)}</time>
      <span>
        <b>{printable(who)}</b>{' '}
        {since !== null && <small>{`for ${spanText(since, until ?? now.value)}${waited}`}</small>}
      </span>
      <State tone={tone}>{until === null ? 'current holder' : ending}</State>
    </li>
  );
}
