import { sum } from '../../../harness/util/statistics.ts';
import { countTable, table } from '../../../harness/util/markdown.ts';
import type { SoakResult } from './soak.ts';
import type { Figure, Sample } from './sample.ts';

const MIB = 1024 * 1024;
const ROWS = 12;

const MEANING: Record<Figure, string> = {
  heap: 'heap after garbage collection, MiB',
  external: 'buffers, MiB',
  rss: 'resident memory, MiB',
  descriptors: 'open file descriptors',
  handles: 'active handles',
  timers: 'timers',
  listeners: 'listeners on process and shared signal',
};

export const HEAD =
  'minute  operations   rate   heap  buffers    rss  descriptors  handles  timers  listeners';

const WIDTHS = HEAD.split(/ {2,}/).map((title) => Math.max(5, title.length));

/** Formats a sample as one line of progress output. */
export function line(sample: Sample): string {
  const cells = [
    (sample.at / 60_000).toFixed(1),
    String(sample.operations),
    sample.rate.toFixed(0),
    (sample.heap / MIB).toFixed(2),
    (sample.external / MIB).toFixed(2),
    (sample.rss / MIB).toFixed(1),
    String(sample.descriptors),
    String(sample.handles),
    String(sample.timers),
    String(sample.listeners),
  ];
  return cells.map((cell, column) => cell.padStart(WIDTHS[column] ?? 0)).join('  ');
}

/** Formats the full report as Markdown. */
export function report(result: SoakResult, commit: string): string {
  const { samples, verdicts, load, lapsed, end, faults, complaints, milliseconds } = result;
  const step = Math.max(1, Math.ceil(samples.length / ROWS));
  const shown = samples.filter((_, index) => index % step === 0 || index === samples.length - 1);
  const minutes = String(Math.round(milliseconds / 6_000) / 10);
  const verdict =
    complaints.length === 0
      ? 'Everything was flat, Node gave no warning, and nothing was left.'
      : `**Failed: ${complaints.join('; ')}.**`;
  return [
    '# A client over time',
    '',
    `\`npm run soak -- --minutes ${minutes}\`, commit \`${commit}\`.`,
    '',
    'One client uses every feature at a steady rate, on the embedded API server, and competes with another client. The',
    'API server breaks its connections, stops responding, revokes its session and compacts its history. Every half minute the',
    'client idles for 6 to 30 s, collects garbage and counts its resources. At the end it is closed. The process must then exit',
    'by itself, and no session or lock may be left, except those of clients that were closed while the API server was',
    `silent: they expire by their ttl. Here there were ${lapsed}.`,
    '',
    'V8 only interprets the code, with a young generation of fixed size. Otherwise compiled code and reserved memory would',
    'look like leaks.',
    '',
    `${verdict} ${sum(Object.values(end?.counts ?? {}))} operations in ${minutes} minutes.`,
    '',
    table(
      ['figure', 'first third', 'second', 'last', 'growth', 'allowed'],
      [
        ['operations in a second of work', ...load.thirds.map((rate) => rate.toFixed(2)), '', ''],
        ...verdicts.map(({ figure, thirds, growth, limit }) => {
          const unit = ['heap', 'external', 'rss'].includes(figure) ? MIB : 1;
          const rounded = [...thirds, growth, limit].map((value) => (value / unit).toFixed(2));
          return [MEANING[figure], ...rounded];
        }),
      ],
    ),
    '',
    'All figures leave out the first quarter of the run. The growth is that of a line fitted to the samples. A client',
    'remembers up to 2,000 sessions of others, 1.1 KiB each, so the heap of a short run grows by that. Resident memory',
    'depends on the rate of operations, so the run counts only if that is even.',
    '',
    countTable('operation', end?.counts ?? {}),
    '',
    countTable('fault', faults),
    '',
    countTable('event of the client', end?.events ?? {}),
    '',
    '```',
    HEAD,
    ...shown.map(line),
    '```',
    '',
  ].join('\n');
}
