/** How long the final frame is shown before the animation restarts. */
const FINAL_FRAME_MS = 2_500;
/** How long a text takes to fade in or out. */
const FADE_MS = 200;

/** Maps the times of a run to x coordinates and to animation keyframes. */
export class Timeline {
  readonly #left: number;
  readonly #right: number;
  readonly #milliseconds: number;
  readonly #loop: number;
  readonly #shown: string[] = [];

  /** @param milliseconds - the duration of the run, which is played in real time */
  constructor(left: number, right: number, milliseconds: number) {
    this.#left = left;
    this.#right = right;
    this.#milliseconds = milliseconds;
    this.#loop = milliseconds + FINAL_FRAME_MS;
  }

  x(at: number): number {
    const x = this.#left + (at / this.#milliseconds) * (this.#right - this.#left);
    return Math.round(x * 10) / 10;
  }

  /**
   * Returns the CSS class for an element that is visible between the times `from` and `until`. `until` defaults to the
   * end of the animation.
   */
  show(from: number, until = this.#loop): string {
    const name = `show-${this.#shown.length + 1}`;
    const hidden = `0%, ${this.#percent(from)} { opacity: 0 }`;
    const visible = `${this.#percent(from + FADE_MS)}, ${this.#percent(until - FADE_MS)} { opacity: 1 }`;
    const gone = `${this.#percent(until)}, to { opacity: 0 }`;
    this.#shown.push(`@keyframes ${name} { ${hidden} ${visible} ${gone} }`);
    return name;
  }

  /** Returns the CSS that slides `cover` to the right and animates the elements registered with `show`. */
  css(): string {
    const shown = this.#shown.map((_, index) => `show-${index + 1}`);
    const animations = ['scene', 'cover', ...shown].map(
      (name) => `.${name} { animation: ${name} ${this.#loop.toFixed(0)}ms linear infinite }`,
    );
    return [
      '.cover { display: inline }',
      ...animations,
      '@keyframes scene { 0%, to { opacity: 0 } 2%, 98% { opacity: 1 } }',
      `@keyframes cover { ${this.#percent(this.#milliseconds)}, to { transform: translateX(${this.#right - this.#left}px) } }`,
      ...this.#shown,
    ].join('\n');
  }

  #percent(at: number): string {
    return `${((at / this.#loop) * 100).toFixed(2)}%`;
  }
}
