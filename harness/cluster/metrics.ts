/** The labels that tests filter by. The API server's metric has more labels. */
interface RequestLabels {
  readonly verb: string;
  readonly resource: string;
  readonly code: string;
}

/** Requests as counted by the API server. */
export class RequestCounts {
  /** Keyed by the label string as it appears in /metrics. */
  readonly #counts: ReadonlyMap<string, number>;

  private constructor(counts: ReadonlyMap<string, number>) {
    this.#counts = counts;
  }

  /** Reads the counters out of the text of /metrics. */
  static parse(metrics: string): RequestCounts {
    const lines = [...metrics.matchAll(counterLine)];
    return new RequestCounts(
      new Map(lines.map(([, labels = '', count]) => [labels, Number(count)])),
    );
  }

  /** Returns the requests counted since the snapshot `earlier`. */
  since(earlier: RequestCounts): RequestCounts {
    const added = [...this.#counts].map(
      ([labels, count]) => [labels, count - (earlier.#counts.get(labels) ?? 0)] as const,
    );
    return new RequestCounts(new Map(added));
  }

  /** The number of requests whose labels have all the given values. */
  total(wanted: Partial<RequestLabels> = {}): number {
    const labels = Object.entries(wanted).map(([name, value]) => `${name}="${value}"`);
    return [...this.#counts]
      .filter(([counted]) => labels.every((label) => counted.split(',').includes(label)))
      .reduce((sum, [, count]) => sum + count, 0);
  }
}

const counterLine = /^apiserver_request_total\{([^}]*)\} (\S+)$/gm;
