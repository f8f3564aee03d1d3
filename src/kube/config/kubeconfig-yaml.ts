import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import {
  CORE_SCHEMA,
  NOT_RESOLVED,
  YAMLException,
  boolYaml11Tag,
  defineMappingTag,
  defineScalarTag,
  floatCoreTag,
  intCoreTag,
  loadAll,
  mapTag,
  mergeTag,
  type ScalarTagDefinition,
} from 'js-yaml';

/** The maximum size of a kubeconfig, both as a file and with its aliases expanded. */
export const MAX_BYTES = 10 * 2 ** 20;
const MAX_SIZE_TEXT = `${MAX_BYTES / 2 ** 20} MiB`;

/** A YAML number or boolean, together with its original text. */
export class Unquoted {
  /** The text in the file: `0777`, `1e5`, `yes`. */
  readonly source: string;
  readonly value: unknown;

  constructor(source: string, value: unknown) {
    this.source = source;
    this.value = value;
  }

  toJSON(): unknown {
    return this.value;
  }
}

const text = (key: unknown): unknown => (key instanceof Unquoted ? key.source : key);

/** YAML 1.2 with the merge keys and booleans (`yes`, `off`) of YAML 1.1, like kubectl. */
const SCHEMA = CORE_SCHEMA.withTags(
  mergeTag,
  unquoted(boolYaml11Tag),
  unquoted(intCoreTag),
  unquoted(floatCoreTag),
  defineMappingTag(mapTag.tagName, {
    ...mapTag,
    addPair: (map, key, value) => mapTag.addPair(map, text(key), value),
    has: (map, key) => mapTag.has(map, text(key)),
  }),
);

function unquoted(tag: ScalarTagDefinition): ScalarTagDefinition {
  return defineScalarTag<unknown>(tag.tagName, {
    ...tag,
    resolve: (source, ...how) => {
      const value = tag.resolve(source, ...how);
      return value === NOT_RESOLVED ? value : new Unquoted(source, value);
    },
  });
}

/**
 * Parses the first YAML document of a file in UTF-8, or in UTF-16 with a byte-order mark. If a key
 * occurs twice, the last value counts. Undefined if the file is empty.
 *
 * @throws Error whose message never quotes the file, as it may contain credentials
 */
export function parseYaml(bytes: Buffer): unknown {
  if (bytes.length > MAX_BYTES) throw new Error(`is larger than ${MAX_SIZE_TEXT}`);
  const yaml = legacyHookDecode(bytes);
  if (yaml.includes('\0')) throw new Error('is neither UTF-8 nor UTF-16 with a byte-order mark');
  const document = firstDocument(yaml);
  if (expandedSize(document, new Map()) > MAX_BYTES) {
    throw new Error(`has aliases that expand to more than ${MAX_SIZE_TEXT}`);
  }
  return document;
}

function firstDocument(yaml: string): unknown {
  try {
    return loadAll(yaml, { schema: SCHEMA, json: true })[0] ?? undefined;
  } catch (error) {
    const [reason, line] =
      error instanceof YAMLException ? [error.reason, error.mark?.line] : [String(error)];
    const place = line === undefined ? '' : ` in line ${line + 1}`;
    throw new Error(`is not YAML: ${reason}${place}`, { cause: undefined });
  }
}

/**
 * Counts the bytes of all keys and scalars, and one for each value, as if each alias were a copy. The parser shares an
 * anchor's value between its aliases, but the JSON for an exec plugin would repeat it.
 */
function expandedSize(value: unknown, sizes: Map<object, number>): number {
  const scalar = text(value);
  if (typeof scalar === 'string') return 1 + Buffer.byteLength(scalar);
  if (typeof value !== 'object' || value === null) return 1;
  const known = sizes.get(value);
  if (known !== undefined) return known;
  // A collection that contains itself expands without end.
  sizes.set(value, Infinity);
  let size = Array.isArray(value) ? 1 : 1 + Buffer.byteLength(Object.keys(value).join(''));
  for (const item of Object.values(value)) size += expandedSize(item, sizes);
  sizes.set(value, size);
  return size;
}
