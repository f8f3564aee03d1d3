import type { Span } from '../shared/messages.ts';
import { durationText, printable } from '../../cli-runtime/output/text.ts';
import { Section, State } from './components.tsx';
import { now } from './store.ts';
import { clockText, layOutBars, spanText } from './times.ts';

const MAX_LINES = 50;

/** Shows the history of holders as a bar chart and as a list. */
export function Timeline({ spans }: { spans: readonly Span[] }) {
  if (spans.length === 0) {
    return (
      <Section title="Timeline">
        <p class="calm">No holder since the dashboard started.</p>
      </Section>
    );
  }
  return (
    <Section title="Timeline">
      <Strip spans={spans} />
      <ol class="log spans">
        {spans.slice(0, MAX_LINES).map((span) => (
          <Line key={`${span.who} ${String(span.since)} ${String(span.until)}`} span={span} />
        ))}
      </ol>
    </Section>
  );
}

function Strip({ spans }: { spans: readonly Span[] }) {
  const { from, bars } = layOutBars(spans, now.value);
  return (
    <div class="strip" aria-hidden="true">
      <div class="bars">
        {bars.map(({ left, width, span }) => (
          <span
            key={`${span.who} ${String(span.since)} ${String(left)}`}
            class={span.tone}
            style={{ left: `${String(left)}%`, width: `${String(width)}%` }}
            title={printable(span.who)}
          >
            {width > 12 && printable(span.who)}
          </span>
        ))}
      </div>
      <small>{clockText(from, now.value)}</small>
      <small>now</small>
    </div>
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
        {since !== null && `for ${spanText(since, until ?? now.value)}${waited}`}
      </span>
      <State tone={tone}>{until === null ? 'current holder' : ending}</State>
    </li>
  );
}
