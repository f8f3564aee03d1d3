/** The version of the formats of `-o json`, which `docs/reference/cli-json.md` describes. */
const API_VERSION = 'cli.leasehold.dev/v1';

/** Serializes the JSON form of a document as YAML, without the trailing newline. Undefined for `-o json`. */
let yaml: ((document: unknown) => string) | undefined;

/** Makes all output functions in this module produce YAML instead of JSON. */
export async function useYaml(): Promise<void> {
  const { dump } = await import('js-yaml');
  yaml = (document) => {
    const content: unknown = JSON.parse(JSON.stringify(document));
    return dump(content, { lineWidth: -1, noRefs: true }).slice(0, -1);
  };
}

export function* jsonLines(document: object): Generator<string, void, undefined> {
  const whole = { apiVersion: API_VERSION, ...document };
  yield yaml ? yaml(whole) : JSON.stringify(whole, undefined, 2);
}

/** Generates the lines of a JSON list lazily, because there may be ten thousand items. */
export function* jsonListLines(
  head: Readonly<Record<string, string | null | undefined>>,
  items: Iterable<unknown>,
): Generator<string, void, undefined> {
  const whole = { apiVersion: API_VERSION, kind: 'List', ...head };
  if (yaml) {
    yield yaml(whole);
    let isEmpty = true;
    for (const item of items) {
      if (isEmpty) yield 'items:';
      isEmpty = false;
      yield yaml([item]);
    }
    if (isEmpty) yield 'items: []';
    return;
  }
  const document = JSON.stringify(whole, undefined, 2);
  yield `${document.slice(0, -2)},`;
  let last: string | undefined;
  yield '  "items": [';
  for (const item of items) {
    if (last !== undefined) yield `${last},`;
    last = `    ${JSON.stringify(item, undefined, 2).replaceAll('\n', '\n    ')}`;
  }
  if (last !== undefined) yield last;
  yield '  ]';
  yield '}';
}

/** Formats one document of a stream as a single line of JSON, or as a YAML document. */
export function jsonLine(document: object): string {
  const whole = { apiVersion: API_VERSION, ...document };
  return yaml ? `---\n${yaml(whole)}` : JSON.stringify(whole);
}
