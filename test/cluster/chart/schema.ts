import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { chart } from '../../../harness/helm/helm.ts';
import { ROOT } from '../../../harness/util/root.ts';

/** The key used when a test generates an entry for a free-form map, such as labels or annotations. */
export const NOTE = 'example.com/note';

/** One node of the JSON Schema in `values.schema.json`. */
export interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly pattern?: string;
  readonly allOf?: readonly Schema[];
  /**
   * The schema of valid values in an `if`/`then`/`else`. The chart uses `then` only to reject a value with a helpful
   * message.
   */
  readonly else?: Schema;
  /** The values that `then` rejects. */
  readonly if?: { readonly not?: Schema };
  readonly definitions?: Readonly<Record<string, Schema>>;
  /** `false` marks a forbidden property. */
  readonly properties?: Readonly<Record<string, Schema | false>>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly required?: readonly string[];
  readonly [limit: string]: unknown;
}

/** A scalar value in the schema. */
export interface Leaf {
  /** The JSON Schema type of the value, or `text` if the schema names none. */
  readonly type: string;
  readonly pattern: RegExp;
  readonly isRequired: boolean;
}

/**
 * Generates chart values for every field in the schema, so that a new value is tested automatically.
 *
 * @param give - returns the value of a leaf, or undefined to omit it
 */
export async function valuesBySchema(give: (leaf: Leaf) => unknown): Promise<unknown> {
  const text = await readFile(join(ROOT, chart, 'values.schema.json'), 'utf8');
  const whole = JSON.parse(text) as Schema;
  return fill(whole, false);

  function fill(given: Schema, isRequired: boolean): unknown {
    const schema = given.$ref === undefined ? given : find(given.$ref);
    const types = [schema.type ?? 'text'].flat();
    if (types.includes('array') && schema.items) {
      const item = fill(schema.items, isRequired);
      return item === undefined ? undefined : [item];
    }
    if (types.includes('object')) return fields(schema);
    if (schema.enum) return undefined;
    const pattern = new RegExp(schema.pattern ?? schema.if?.not?.pattern ?? '');
    return give({ type: types[0] ?? '', pattern, isRequired });
  }

  function fields({ properties = {}, additionalProperties, required }: Schema): unknown {
    const found: Record<string, unknown> = {};
    for (const [name, schema] of Object.entries(properties)) {
      const value = schema && fill(schema, required?.includes(name) ?? false);
      if (value !== undefined && value !== false) found[name] = value;
    }
    if (typeof additionalProperties === 'object') {
      const value = fill(additionalProperties, false);
      if (value !== undefined) found[NOTE] = value;
    }
    // Omit an object that has no generated fields. This happens for Kubernetes' own types, whose fields the schema does
    // not list.
    return Object.keys(found).length === 0 ? undefined : found;
  }

  function find(reference: string): Schema {
    const names = reference.slice('#/'.length).split('/');
    return names.reduce<unknown>(
      (at, name) => (at as Record<string, unknown>)[name],
      whole,
    ) as Schema;
  }
}
