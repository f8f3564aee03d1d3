import { globSync, readFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { load } from 'js-yaml';
import { beforeAll, describe, expect, it } from 'vitest';
import { isObject } from '../../../src/util/json-fields.ts';
import { useDirectory } from '../../support/directory.ts';
import { chart, findHelm, template } from '../../../harness/helm/helm.ts';
import { byName, type Manifest } from '../../../harness/helm/manifests.ts';
import type { Schema } from '../../cluster/chart/schema.ts';
import { unlisted } from '../breaks.ts';
import { PACKAGES } from './builds.ts';
import { ROOT } from '../../../harness/util/root.ts';

const MIN_KEYWORDS = ['minimum', 'minLength', 'minItems'];
const MAX_KEYWORDS = ['maximum', 'maxLength', 'maxItems'];
/**
 * JSON Schema keywords whose values must not change in a later version of the chart. Removing the keyword is allowed.
 */
const FIXED_KEYWORDS = ['pattern', 'uniqueItems'];

function schemaOf(project: string): Schema {
  const text = readFileSync(join(project, 'charts/leasehold/values.schema.json'), 'utf8');
  const schema = JSON.parse(text) as Schema;
  return JSON.parse(text, (_, part: unknown) =>
    resolveRefs(part, schema.definitions ?? {}),
  ) as Schema;
}

/** Merges the `$ref`, `allOf` and `else` subschemas into the schema, and returns the result. */
function resolveRefs(part: unknown, definitions: Readonly<Record<string, Schema>>): unknown {
  if (typeof part !== 'object' || part === null || Array.isArray(part)) return part;
  const { $ref, allOf = [], else: otherwise, ...own } = part as Schema;
  const named = $ref === undefined ? undefined : definitions[$ref.replace('#/definitions/', '')];
  const parts = [named, ...allOf, otherwise].map((one) => resolveRefs(one, definitions));
  return Object.assign({}, ...parts, own) as Schema;
}

/** Lists the values that the schema `before` accepts and the schema `now` might reject. */
function incompatibilities(
  before: Schema,
  now: Schema | boolean | undefined,
  at = 'values',
): string[] {
  if (now === true) return [];
  if (!now) return [`${at} is unknown`];
  const found: string[] = [];
  const types = (schema: Schema): readonly string[] => [schema.type ?? []].flat();
  const gone = types(before).filter((type) => !types(now).includes(type));
  if (types(now).length > 0 && gone.length > 0) found.push(`${at} is no ${gone.join()} any more`);
  const unknown = (before.enum ?? []).filter((one) => now.enum && !now.enum.includes(one));
  if (unknown.length > 0) found.push(`${at} cannot be ${unknown.join()} any more`);
  const limit = (schema: Schema, name: string, none: number): number =>
    Number(schema[name] ?? none);
  for (const name of [...MIN_KEYWORDS, ...MAX_KEYWORDS, ...FIXED_KEYWORDS]) {
    const isTighter = MIN_KEYWORDS.includes(name)
      ? limit(now, name, -Infinity) > limit(before, name, -Infinity)
      : MAX_KEYWORDS.includes(name)
        ? limit(now, name, Infinity) < limit(before, name, Infinity)
        : ![undefined, before[name]].includes(now[name]);
    if (isTighter) found.push(`${at} has the ${name} ${String(now[name])}`);
  }
  const needed = (now.required ?? []).filter((name) => !before.required?.includes(name));
  // A new required field makes old values invalid only if the field is inside a list item. Any other field gets a
  // default from values.yaml.
  if (needed.length > 0 && at.includes('[]')) found.push(`${at} needs ${needed.join()}`);
  for (const [name, value] of Object.entries(before.properties ?? {})) {
    if (value === false) continue;
    const next = now.properties?.[name] ?? now.additionalProperties ?? true;
    found.push(...incompatibilities(value, next, `${at}.${name}`));
  }
  if (before.items) found.push(...incompatibilities(before.items, now.items ?? true, `${at}[]`));
  return found;
}

describe('the chart, compared with the released chart,', () => {
  /** The Helm values files from the chart tests of the released version. */
  const files = globSync(join(PACKAGES.released, 'test/cluster/chart/*.yaml'));
  const values: [string, string[]][] = [
    ['no values', []],
    ...files.map((file): [string, string[]] => [basename(file), ['-f', file]]),
  ];
  /**
   * A chart with the current templates and the released values.yaml. This chart emulates `helm upgrade --reuse-values`,
   * which ignores the defaults of newly added values.
   */
  const reused = useDirectory();

  beforeAll(async () => {
    expect(files).not.toEqual([]);
    await findHelm();
    await cp(join(ROOT, chart), reused(), { recursive: true });
    await cp(join(PACKAGES.released, chart, 'values.yaml'), reused('values.yaml'));
  }, 900_000);

  async function rendered(path: string, options: readonly string[]): Promise<Manifest[]> {
    // Render in the namespace `leasehold`. In any other namespace, the chart appends the namespace to the names of
    // cluster-scoped objects. test/cluster/chart/upgrade.test.ts covers that case.
    return byName(await template('leasehold', path, ['-n', 'leasehold', ...options]));
  }

  it.each(values)('keeps names, labels and selectors with %s', async (_, options) => {
    const now = (await rendered(chart, options)).map(identity);
    const before = await rendered(join(PACKAGES.released, chart), options);
    const lasting = before.filter(({ metadata }) => !metadata.annotations?.['helm.sh/hook']);
    expect(lasting.length).toBeGreaterThan(10);
    for (const manifest of lasting) expect(now).toContainEqual(identity(manifest));
  });

  it.each(values)('renders the same objects after --reuse-values with %s', async (_, options) => {
    // Such an upgrade also keeps the defaults that have changed, which another test lists.
    const defaults = ['-f', reused('values.yaml')];
    expect(await rendered(reused(), options)).toEqual(
      await rendered(chart, [...defaults, ...options]),
    );
  });
});

/** The fields that an upgrade must not change. */
function identity({ kind, metadata, spec }: Manifest): unknown {
  const { name, namespace, labels } = metadata;
  const {
    'helm.sh/chart': _chart,
    'app.kubernetes.io/version': _version,
    ...lasting
  } = labels ?? {};
  const { selector } = (spec ?? {}) as { readonly selector?: unknown };
  return { kind, name, namespace, labels: lasting, selector };
}

it('the chart accepts all values that the released chart accepts', () => {
  const now = schemaOf(join(import.meta.dirname, '../../..'));
  expect(unlisted('chart', incompatibilities(schemaOf(PACKAGES.released), now))).toEqual([]);
});

function changedDefaults(before: unknown, now: unknown, at = 'values'): string[] {
  if (!isObject(before) || !isObject(now)) {
    return isDeepStrictEqual(before, now) ? [] : [`${at} has the default ${JSON.stringify(now)}`];
  }
  return Object.entries(before).flatMap(([name, value]) =>
    changedDefaults(value, now[name], `${at}.${name}`),
  );
}

it('the chart has the defaults of the released chart', () => {
  const [before, now] = [PACKAGES.released, join(import.meta.dirname, '../../..')].map((project) =>
    load(readFileSync(join(project, chart, 'values.yaml'), 'utf8')),
  );
  expect(unlisted('chart', changedDefaults(before, now))).toEqual([]);
});
