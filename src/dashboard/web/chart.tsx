import type { Span, Wait } from '../shared/messages.ts';
import { printable } from '../../cli-runtime/output/text.ts';
import { layOutChart, type Lane, type Period } from './chart-layout.ts';
import { now } from './store.ts';
import { clockText, spanText, tickText } from './times.ts';

/** A tick this close to an edge, in percent, has no label. The label would be cut off, or overlap "now". */
const LEFT_MARGIN = 8;
const RIGHT_MARGIN = 19;

const LEGEND: readonly (readonly [Period['kind'], string])[] = [
  ['held', 'holding'],
  ['waited', 'waiting'],
  ['lost', 'lost it'],
];

/** Shows holds and waits as bars on a time axis, with one lane for each process or Pod. */
export function Chart({ spans, waits }: { spans: readonly Span[]; waits: readonly Wait[] }) {
  const { lanes, isPartial, ticks, step } = layOutChart(spans, waits, now.value);
  if (lanes.length === 0) return null;
  const kinds = new Set(lanes.flatMap(({ bars }) => bars.map(({ kind }) => kind)));
  return (
    <figure class="chart" aria-label="Holders and waiters over time">
      <div class="plot">
        {ticks.map(({ at, left }) => (
          <span key={at} class="gridline" style={{ left: `${left}%` }} />
        ))}
        {lanes.map((lane) => (
          <LaneRow key={lane.who} lane={lane} />
        ))}
      </div>
      <div class="axis" aria-hidden="true">
        {ticks
          .filter(({ left }) => left > LEFT_MARGIN && left < 100 - RIGHT_MARGIN)
          .map(({ at, left }) => (
            <time
              key={at}
              class={Math.floor(at / step) % 2 === 0 ? '' : 'minor'}
              style={{ left: `${left}%` }}
            >
              {tickText(at, step)}
            </time>
          ))}
        <small>now</small>
      </div>
      <figcaption>
        {LEGEND.filter(([kind]) => kinds.has(kind)).map(([kind, text]) => (
          <small key={kind} aria-hidden="true">
            <span class={`bar ${kind}`} /> {text}
          </small>
        ))}
        {isPartial && (
          <small class="omitted">
            The chart shows only the latest holders and the first waiters.
          </small>
        )}
      </figcaption>
    </figure>
  );
}

function LaneRow({ lane: { who, bars } }: { lane: Lane }) {
  const current = bars.filter(({ until }) => until === null);
  const latest = current.find(({ kind }) => kind === 'held') ?? current[0] ?? bars.at(-1);
  return (
    <div class={latest?.until === null ? 'lane' : 'lane past'}>
      <span class="label">{printable(who)}</span>
      <small>{latest && summaryOf(latest)}</small>
      <div class="track" aria-hidden="true">
        {bars.map((bar, index) => (
          <span
            key={index}
            class={`bar ${bar.kind}`}
            style={{ left: `${bar.left}%`, width: `${bar.width}%` }}
            // Format the tooltip only on hover, because the chart is rendered every second.
            onPointerEnter={({ currentTarget }) => (currentTarget.title = tooltipOf(bar))}
          />
        ))}
      </div>
    </div>
  );
}

function summaryOf({ kind, since, until, ending }: Period): string {
  const duration = spanText(since, until ?? now.value);
  if (until === null) return `${kind === 'waited' ? 'waiting' : 'holding'} for ${duration}`;
  if (kind === 'waited') return `${ending} after ${duration}`;
  return kind === 'lost' ? `lost it after ${duration}` : `held for ${duration}`;
}

function tooltipOf(period: Period): string {
  return `${printable(period.who)}: ${summaryOf(period)}, from ${clockText(period.since, now.value)}`;
}
