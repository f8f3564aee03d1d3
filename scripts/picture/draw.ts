import { captionsOf, historyOf, type Run, type Span } from './run.ts';
import { STYLE } from './style.ts';
import { Timeline } from './timeline.ts';

const WIDTH = 800;
/** The x coordinates of the start and the end of the time axis. */
const LEFT = 84;
const RIGHT = 772;
/** The middle of the first worker's row. */
const TOP = 102;
const ROW = 64;
const BAR = 46;
const BOTTOM = 22;

/**
 * Draws a self-contained animated SVG, without scripts, fonts or external resources. With reduced motion enabled, the
 * SVG shows the final frame.
 */
export function draw(run: Run): string {
  const timeline = new Timeline(LEFT, RIGHT, run.milliseconds);
  const rows = run.workers.map((worker, index) => rowOf(run, worker, TOP + ROW * index, timeline));
  const captions = captionsOf(run);
  const texts = captions.map(({ from, text }, index) => {
    const until = captions[index + 1]?.from;
    const hidden = until === undefined ? '' : ' opacity="0"';
    return `<text class="caption ${timeline.show(from, until)}" x="28" y="48"${hidden}>${escaped(text)}</text>`;
  });
  const height = TOP + ROW * (rows.length - 1) + BAR / 2 + BOTTOM;
  const covered = ROW * (rows.length - 1) + BAR + 4;
  const size = `width="${WIDTH}" height="${height}"`;
  const cover = rectangle('cover', LEFT, TOP - BAR / 2 - 2, RIGHT - LEFT + 2, covered);
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" ${size} role="img">
<title>${escaped(captions.map(({ text }) => text).join(' '))}</title>
<style>
${STYLE}
@media (prefers-reduced-motion: no-preference) {
${timeline.css()}
}
</style>
<rect class="page" ${size} rx="12"/>
<g class="scene">
${[...rows.flatMap(({ bars }) => bars), cover, ...rows.flatMap(({ marks }) => marks), ...texts].join('\n')}
</g>
</svg>
`;
}

interface Row {
  /**
   * Elements that appear gradually from left to right. A rectangle covers these elements at first, and then slides
   * away.
   */
  readonly bars: readonly string[];
  /** Elements that appear all at once. */
  readonly marks: readonly string[];
}

/** @param y - the vertical center of the row */
function rowOf(run: Run, worker: string, y: number, timeline: Timeline): Row {
  const { end, isKilled, holds, freezes, refusals } = historyOf(run, worker);
  const bar = (kind: string, { from, to }: Span): string => {
    const x = timeline.x(from);
    return rectangle(kind, x, y - BAR / 2, timeline.x(to) - x, BAR);
  };
  const text = (kind: string, x: number, words: string): string =>
    `<text class="${kind}" x="${x}" y="${y + 8}">${escaped(words)}</text>`;
  const cross = (at: number, word: string): string => {
    const x = Math.round(timeline.x(at));
    const lines = `<path class="cross" d="M${x - 7} ${y - 11}l22 22m0-22l-22 22"/>`;
    return `<g class="${timeline.show(at)}">${lines}${text('bad', x + 28, word)}</g>`;
  };
  return {
    bars: [
      `<path class="line" d="M${LEFT + 6} ${y}H${timeline.x(end)}"/>`,
      ...holds.map((hold) => bar('lock', hold)),
      ...freezes.map((freeze) => bar('frost', freeze)),
      ...holds.map(({ from, turn }) => text('on-lock', timeline.x(from) + 14, `token ${turn}`)),
    ],
    marks: [
      `<circle class="name" cx="46" cy="${y}" r="19"/>`,
      text('middle', 46, worker),
      ...freezes.map(({ from, to }) =>
        text(`middle ${timeline.show(from)}`, timeline.x((from + to) / 2), 'frozen'),
      ),
      ...(isKilled ? [cross(end, 'killed')] : []),
      ...refusals.map((at) => cross(at, 'refused')),
    ],
  };
}

function rectangle(kind: string, x: number, y: number, width: number, height: number): string {
  const [left, top] = [String(x), String(y)];
  return `<rect class="${kind}" x="${left}" y="${top}" width="${width.toFixed(1)}" height="${height}" rx="8"/>`;
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}
