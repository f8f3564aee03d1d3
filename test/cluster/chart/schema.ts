import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { chart, root } from '../../../harness/helm/helm.ts';

/** The name of labels and annotations. */
export const NOTE = 'example.com/note';

/** A part of the schema of the chart's values. */
export interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly pattern?: string;
  readonly allOf?: readonly Schema[];
  /** Of a schema whose `then` refuses everything, with advice. */
  readonly else?: Schema;
  readonly definitions?: Readonly<Record<string, Schema>>;
  /** False for what must not be there. */
  readonly properties?: Readonly<Record<string, Schema | false>>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly required?: readonly string[];
  readonly [limit: string]: unknown;
}

/** A value that is no object and no list, and for which the schema has no fields. */
export interface Leaf {
  /** `text`, or the type that the schema names. */
  readonly type: string;
  readonly pattern: RegExp;
  readonly isRequired: boolean;
}

/**
 * Values of the chart with everything that its schema names, so that a new value has its tests.
 *
 * @param give - the value of a leaf; undefined leaves it out
 */
export async function valuesBySchema(give: (leaf: Leaf) => unknown): Promise<unknown> {
  const text = await readFile(join(root, chart, 'values.schema.json'), 'utf8');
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
    return give({ type: types[0] ?? '', pattern: new RegExp(schema.pattern ?? ''), isRequired });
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
    // What Kubernetes defines has no fields here.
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
