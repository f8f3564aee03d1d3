import type { Listable } from './collection.ts';

/** One event (one JSON line) of a watch stream. The JSON is parsed lazily. */
export class WatchEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK' | 'ERROR';
  readonly line: Buffer;

  private constructor(type: WatchEvent['type'], line: Buffer) {
    this.type = type;
    this.line = line;
  }

  /** @throws Error if the line is not a watch event */
  static of(line: Buffer): WatchEvent {
    const match = /^\s*\{"type":"(ADDED|MODIFIED|DELETED|BOOKMARK|ERROR)"/.exec(
      line.toString('latin1', 0, 40),
    );
    if (match) return new WatchEvent(match[1] as WatchEvent['type'], line);
    const type = (JSON.parse(line.toString('utf8')) as { type?: string }).type ?? '';
    if (!['ADDED', 'MODIFIED', 'DELETED', 'BOOKMARK', 'ERROR'].includes(type)) {
      throw new Error('a line of the watch is not an event');
    }
    return new WatchEvent(type as WatchEvent['type'], line);
  }

  /**
   * Parses the object in the event, and checks only that it has metadata. Use `asLease()` to validate a Lease.
   *
   * @throws Error if the object cannot be parsed
   */
  object(): Listable {
    const { object } = JSON.parse(this.line.toString('utf8')) as { object?: Partial<Listable> };
    if (!object?.metadata || typeof object.metadata !== 'object') {
      throw new Error('an event of the watch has no object');
    }
    return object as Listable;
  }

  /**
   * Returns the object's resourceVersion by a text search, without parsing the JSON. The first match is the real field,
   * because the API server serializes it before all user-controlled fields.
   */
  version(): bigint {
    const key = '"resourceVersion":"';
    const start = this.line.indexOf(key);
    if (start === -1) return 0n;
    const from = start + key.length;
    const digits = /^\d+/.exec(this.line.toString('latin1', from, from + 24));
    return digits ? BigInt(digits[0]) : 0n;
  }

  endsInitialState(): boolean {
    return this.type === 'BOOKMARK' && this.line.includes('k8s.io/initial-events-end');
  }

  /** @throws Error when the event cannot be read */
  error(): { code: number; message: string } {
    const { object } = JSON.parse(this.line.toString('utf8')) as {
      object?: { code?: unknown; message?: unknown } | null;
    };
    const { code, message } = object ?? {};
    return {
      code: typeof code === 'number' ? code : 0,
      message: typeof message === 'string' ? message : 'unknown',
    };
  }
}
