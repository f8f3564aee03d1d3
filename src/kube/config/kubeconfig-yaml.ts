import { TextDecoder } from 'node:util';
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
  const yaml = new TextDecoder(encodingOf(bytes)).decode(bytes);
  if (yaml.includes('\0')) throw new Error('is neither UTF-8 nor UTF-16 with a byte-order mark');
  try {
    return loadAll(yaml, { schema: SCHEMA, json: true })[0] ?? undefined;
  } catch (error) {
    const [reason, line] =
      error instanceof YAMLException ? [error.reason, error.mark?.line] : [String(error)];
    const place = line === undefined ? '' : ` in line ${String(line + 1)}`;
    throw new Error(`is not YAML: ${reason}${place}`, { cause: undefined });
  }
}

function encodingOf([first, second]: Buffer): string {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
}
