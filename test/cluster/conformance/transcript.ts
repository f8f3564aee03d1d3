import { isObject } from '../../../src/util/json-fields.ts';

/** One recorded response. The steps of both servers are normalised and then compared. */
export type Step = ResponseStep | WatchStep;

export interface ResponseStep {
  readonly request: string;
  readonly status: number;
  readonly contentType?: string;
  readonly retryAfter?: string;
  readonly warning?: string;
  readonly body: unknown;
}

export interface WatchStep extends Omit<ResponseStep, 'body'> {
  readonly events: unknown[];
  ended?: true;
}

type JsonObject = Readonly<Record<string, unknown>>;

const uidPattern = /\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b/g;
const timePattern = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)/g;
/**
 * Matches the Age column of a Table response, such as `2m5s`. The pattern has no hours, because no test case runs for
 * more than a few minutes.
 */
const agePattern = /^(\d+m)?\d+s$/;
/**
 * Matches the patched object inside an error message. The comparison masks that object, because the two servers print
 * its fields in different orders.
 */
const quotedDocument = /(patch: )?Invalid value: "(?:\{\\?".*\}|map\[.*\])"/;
/** Matches the words for invalid JSON, which come from the parsers of Go and V8. */
const syntaxError =
  /: (?:unexpected end of JSON|invalid character|exceeded max depth|invalid JSON: ).*/s;
/**
 * A timestamp within this distance of the current time is assumed to come from the server, and is masked. The cases
 * themselves send only timestamps from other years.
 */
const recentMilliseconds = 24 * 3_600_000;

/**
 * Masks the values that necessarily differ between two servers. The result still shows which uids and resourceVersions
 * are equal. It also preserves the order of the resourceVersions and the format of timestamps.
 */
export function normalise(steps: readonly Step[]): unknown {
  return new Normaliser(steps).value(steps);
}

class Normaliser {
  readonly #uids: readonly string[];
  /**
   * The resourceVersions of individual objects. The resourceVersions of lists are excluded, because they depend on the
   * concurrent writes of other test cases.
   */
  readonly #versions: readonly bigint[];

  constructor(steps: readonly Step[]) {
    this.#uids = [...new Set(JSON.stringify(steps).match(uidPattern) ?? [])];
    const versions = new Set<bigint>();
    collectVersions(steps, versions);
    this.#versions = [...versions].sort((a, b) => (a < b ? -1 : 1));
  }

  value(value: unknown, key = ''): unknown {
    if (typeof value === 'string') return this.#string(value, key);
    if (Array.isArray(value)) {
      const items = value.map((item) => this.value(item, key));
      return key === 'managedFields' ? inOrderOfManagers(items) : items;
    }
    if (!isObject(value)) return value;
    return Object.fromEntries(
      Object.entries(value).map(([name, field]) =>
        name === 'metadata' && isObject(field)
          ? [name, this.#metadata(field)]
          : [this.#uidsIn(name), this.value(field, name)],
      ),
    );
  }

  #metadata(metadata: JsonObject): JsonObject {
    const { name, generateName, resourceVersion, continue: token } = metadata;
    return {
      ...(this.value({ ...metadata }) as JsonObject),
      ...(typeof resourceVersion === 'string' && {
        resourceVersion: isObjectVersion(metadata)
          ? this.#exactVersion(resourceVersion)
          : this.#atLeast(resourceVersion),
      }),
      ...(typeof token === 'string' && token !== '' && { continue: '<token>' }),
      ...(typeof generateName === 'string' &&
        typeof name === 'string' && { name: maskSuffix(generateName, name) }),
    };
  }

  #string(text: string, key: string): string {
    // Mask API documentation text, and the age of objects that the case has just created.
    if (key === 'description') return '<description>';
    if (key === 'cells' && agePattern.test(text)) return '<age>';
    if (key === 'request') return this.#uidsIn(this.#versionsInQuery(text));
    const masked = text
      .replace(timePattern, maskTime)
      .replace(syntaxError, ': <syntax error>')
      .replace(quotedDocument, '$1Invalid value: <document>');
    return this.#uidsIn(this.#versionsInMessage(masked));
  }

  #uidsIn(text: string): string {
    return text.replace(uidPattern, (uid) => `<uid ${this.#uids.indexOf(uid) + 1}>`);
  }

  #versionsInQuery(text: string): string {
    return text
      .replace(/resourceVersion=(\d{2,})\b/, (_, version: string) => {
        return `resourceVersion=${this.#atLeast(version)}`;
      })
      .replace(/continue=[^&]+/, 'continue=<token>');
  }

  #versionsInMessage(text: string): string {
    return text
      .replace(
        /(ResourceVersion in (?:the )?(?:precondition|record) \()(\d+)/g,
        (_, before, version) => {
          return `${String(before)}${this.#exactVersion(String(version))}`;
        },
      )
      .replace(/(resource version: )(\d+) \(\d+\)/, '$1$2 (<current>)')
      .replace(/current: \d+/, 'current: <current>');
  }

  #exactVersion(version: string): string {
    const rank = /^\d+$/.test(version) ? this.#versions.indexOf(BigInt(version)) : -1;
    return rank < 0 ? version : `<version ${rank + 1}>`;
  }

  #atLeast(version: string): string {
    if (!/^[1-9]\d*$/.test(version)) return version;
    const rank = this.#versions.filter((known) => known <= BigInt(version)).length;
    return `<version ${rank} or later>`;
  }
}

function collectVersions(value: unknown, versions: Set<bigint>): void {
  if (typeof value !== 'object' || value === null) return;
  if (!Array.isArray(value) && isObject(value)) {
    const { metadata } = value;
    if (isObject(metadata) && isObjectVersion(metadata)) {
      versions.add(BigInt(String(metadata.resourceVersion)));
    }
  }
  for (const field of Object.values(value)) collectVersions(field, versions);
}

/**
 * Whether this metadata belongs to a single object, not to a list or a bookmark. Lists and bookmarks carry the
 * resourceVersion of the whole store.
 */
function isObjectVersion(metadata: JsonObject): boolean {
  return (
    typeof metadata.resourceVersion === 'string' &&
    /^\d+$/.test(metadata.resourceVersion) &&
    typeof metadata.uid === 'string'
  );
}

/**
 * Sorts managedFields into a stable order. The servers sort the entries by timestamps with a resolution of one second.
 * The original order therefore depends on when the test case ran.
 */
function inOrderOfManagers(entries: readonly unknown[]): unknown[] {
  const text = (entry: unknown): string => JSON.stringify(entry);
  return [...entries].sort((a, b) => (text(a) < text(b) ? -1 : 1));
}

function maskTime(text: string): string {
  if (Math.abs(Date.parse(text) - Date.now()) > recentMilliseconds) return text;
  return text.replace(/\d/g, '0');
}

function maskSuffix(prefix: string, name: string): string {
  return name.startsWith(prefix)
    ? prefix + name.slice(prefix.length).replace(/[bcdfghjklmnpqrstvwxz2456789]/g, '?')
    : name;
}
