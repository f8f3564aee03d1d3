import { paintStdout } from '../src/cli-runtime/output/paint.ts';
import type { Board } from './board.ts';
import { runDemo, TTL_SECONDS, type Options } from './demo.ts';
import { commands, eventText, momentText, type TimedEvent } from './events.ts';
import type { Stats } from './history.ts';
import { liveFrame } from './live-frame.ts';
import {
  CLEAR_BELOW,
  CLEAR_TO_END_OF_LINE,
  HOME,
  RESTORE,
  ENTER_ALT_SCREEN,
} from './screen-codes.ts';
import { hasNoOverlaps, noHandoverHint, summaryLines } from './summary.ts';

const REDRAW_EVERY_MS = 100;
const { stdout } = process;

/** Runs the demo with a live view or plain lines, and prints the summary. Resolves with the exit code. */
export async function play(options: Options, signal: AbortSignal): Promise<number> {
  const figures = await runWithView(options, signal);
  const hint = signal.aborted ? [] : noHandoverHint(figures);
  const lines = ['', ...summaryLines(figures), ...hint, '', `  seed ${options.seed}`, ''];
  stdout.write(lines.join('\n'));
  return hasNoOverlaps(figures) ? 0 : 1;
}

async function runWithView(options: Options, signal: AbortSignal): Promise<Stats> {
  if (!stdout.isTTY) {
    return runDemo({ ...options, signal, terminal: false }, (happened) => {
      stdout.write(`${plainLines(happened).join('\n')}\n`);
    });
  }
  using view = new LiveView();
  return await runDemo({ ...options, signal, terminal: true }, (_, board) => view.show(board));
}

/** One line per event, for pipes and logs. */
function plainLines({ at, event }: TimedEvent): string[] {
  const line = `${momentText(at)}  ${eventText(event)}`;
  if (event.type !== 'server') return [line];
  return [
    line,
    `        kill and freeze workers yourself: ${event.page}`,
    `        ttl ${TTL_SECONDS} s (15 s by default): roughly the time to recover from a crash`,
    '        Pods take turns by a label: the operator is real, the kubelet simulated',
    '        the same state from another terminal, in this directory:',
    ...commands(event.kubeconfig).map((command) => `          ${command}`),
  ];
}

/** Draws the board on the alternate screen, ten times a second and after each event, until disposed. */
class LiveView implements Disposable {
  readonly #draw = (): void => this.#redraw();
  readonly #timer = setInterval(this.#draw, REDRAW_EVERY_MS);
  #board: (() => Board) | undefined;
  #isOpen = true;

  constructor() {
    stdout.write(ENTER_ALT_SCREEN);
    stdout.on('resize', this.#draw);
    // Restore the terminal while the demo is suspended by Ctrl-Z.
    process.on('SIGTSTP', () => {
      stdout.write(RESTORE);
      process.kill(process.pid, 'SIGSTOP');
    });
    process.on('SIGCONT', () => {
      if (this.#isOpen) stdout.write(ENTER_ALT_SCREEN);
      this.#redraw();
    });
  }

  show(board: () => Board): void {
    this.#board = board;
    this.#redraw();
  }

  [Symbol.dispose](): void {
    this.#isOpen = false;
    clearInterval(this.#timer);
    stdout.off('resize', this.#draw);
    stdout.write(RESTORE);
  }

  #redraw(): void {
    if (!this.#board || !this.#isOpen) return;
    const size = { columns: stdout.columns || 80, rows: stdout.rows || 24 };
    const frame = liveFrame(this.#board(), size, paintStdout);
    const lines = frame.map((row) => row + CLEAR_TO_END_OF_LINE);
    stdout.write(HOME + lines.join('\r\n') + CLEAR_BELOW);
  }
}
