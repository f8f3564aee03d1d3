/**
 * The values of a gauge by name, which are read at each collection. A name without a source stays with the value 0,
 * because the OpenTelemetry SDK repeats the last value of a series for ever.
 */
export class NamedValues implements Iterable<readonly [name: string, value: number]> {
  readonly #sources = new Map<string, Set<() => number>>();
  readonly #combine: (a: number, b: number) => number;

  /** @param combine - merges the values of two sources with the same name, such as two clients of one process */
  constructor(combine: (a: number, b: number) => number) {
    this.#combine = combine;
  }

  /** Adds a source until the returned function is called. */
  track(name: string, read: () => number): () => void {
    const sources = this.#sources.getOrInsertComputed(name, () => new Set());
    sources.add(read);
    return () => void sources.delete(read);
  }

  *[Symbol.iterator](): Iterator<readonly [name: string, value: number]> {
    for (const [name, sources] of this.#sources)
      yield [name, [...sources].reduce((value, read) => this.#combine(value, read()), 0)];
  }
}
