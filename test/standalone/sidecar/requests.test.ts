import { readFileSync } from 'node:fs';
import { Validator } from '@seriousme/openapi-schema-validator';
import { describe, expect, it } from 'vitest';
import { readRequest, ROUTES } from '../../../src/sidecar/request.ts';
import { failure } from '../support/diagnostics.ts';

interface Body {
  readonly content: {
    readonly 'application/json': { readonly schema: { readonly properties: object } };
  };
}

interface Description {
  readonly paths: Record<string, Record<string, { readonly requestBody?: Body }>>;
}

const ID = '9f86d081884c7d65';
const text = readFileSync('src/sidecar/openapi.json', 'utf8');

describe("the sidecar's OpenAPI document", () => {
  it('is OpenAPI 3.1', { tags: 'long' }, async () => {
    const validator = new Validator();
    expect(await validator.validate(text)).toEqual({ valid: true });
    expect(validator.version).toBe('3.1');
  });

  it('has the same parameters in the query and in the body', () => {
    const { paths } = JSON.parse(text) as Description;
    let count = 0;
    for (const { template, operations } of ROUTES) {
      for (const [method, { parameters }] of Object.entries(operations)) {
        const body = paths[template]?.[method]?.requestBody;
        if (!body) continue;
        count += 1;
        const inQuery = parameters.filter((one) => one.in === 'query').map(({ name }) => name);
        expect(Object.keys(body.content['application/json'].schema.properties)).toEqual(inQuery);
      }
    }
    expect(count).toBe(10);
  });

  it('uses only schema keywords that the sidecar validates', () => {
    const rules = ROUTES.flatMap(({ operations }) => Object.values(operations)).flatMap(
      ({ parameters }) => parameters.flatMap(({ schema }) => Object.keys(schema)),
    );
    const checked = ['type', 'pattern', 'enum', 'minimum', 'maximum', 'minLength', 'maxLength'];
    const told = ['$ref', 'description', 'default'];
    // The schema of the `metadata` parameter uses `additionalProperties`. The sidecar does not validate that keyword,
    // because the lock library validates the metadata.
    const others = ['additionalProperties'];
    expect([...new Set(rules)].sort()).toEqual([...checked, ...told, ...others].sort());
  });
});

describe('a request to the sidecar', () => {
  const valuesOf = (method: string, url: string, body = ''): unknown =>
    readRequest(method, url, body).values;

  it('accepts any percent-encoded text as a lock name', () => {
    for (const name of [
      'deploy/web',
      '..',
      'Rechnungen für Köln',
      '100%',
      '?id=a',
      'x'.repeat(1_024),
    ]) {
      const url = `/locks/${encodeURIComponent(name)}/${ID}`;
      expect(valuesOf('DELETE', url)).toEqual({ name, id: ID, outcome: 'done' });
    }
  });

  it.each(['/locks/invoice/17', '/locks/invoice/', '/jobs/reports/daily'])(
    'is told to encode the slash of POST %s',
    (url) => {
      expect(() => valuesOf('POST', url)).toThrow('a / in a name is written as %2F');
    },
  );

  it.each(['1m30s', '1h2m3.5s4ms'])('accepts the duration %s', (wait) => {
    expect(valuesOf('POST', `/locks/x?wait=${wait}`)).toMatchObject({ wait });
  });

  it('needs a unit for each duration except 0', () => {
    const durations = ROUTES.flatMap(({ template, operations }) =>
      Object.entries(operations).flatMap(([method, { parameters }]) =>
        parameters
          .filter(({ schema }) => schema.description.startsWith('a duration'))
          .map(({ name }) => ({ method, path: template.replaceAll(/\{.*?\}/g, ID), name })),
      ),
    );
    const names = new Set(durations.map(({ name }) => name));
    expect(names).toEqual(new Set(['wait', 'hold', 'atMost', 'atLeast', 'lockDelay', 'every']));
    for (const { method, path, name } of durations) {
      const error = failure('INVALID_ARGUMENT', new RegExp(`^${name} is .* with a unit`));
      const url = `${path}?${method === 'post' && name !== 'atMost' && path.startsWith('/jobs') ? 'atMost=1m' : ''}`;
      expect(() => readRequest(method, `${url}&${name}=3600`, '')).toThrow(error);
      for (const value of [3600, '3600', 0.5, '0.5']) {
        expect(() => readRequest(method, url, JSON.stringify({ [name]: value }))).toThrow(error);
      }
    }
    expect(valuesOf('POST', '/locks/x?wait=0', '{"atLeast":0}')).toMatchObject({
      wait: 0,
      atLeast: 0,
    });
  });

  it('accepts parameters in the query, in the body, or in both', () => {
    const expected = { name: 'x', id: ID, wait: 0, hold: '1m', metadata: { job: 7 }, permits: 4 };
    const metadata = encodeURIComponent('{"job":7}');
    const query = `id=${ID}&wait=0&hold=1m&metadata=${metadata}&permits=4`;
    const body = JSON.stringify({ ...expected, name: undefined });
    expect(valuesOf('POST', `/locks/x?${query}`)).toEqual(expected);
    expect(valuesOf('POST', '/locks/x', body)).toEqual(expected);
    expect(valuesOf('POST', `/locks/x?${query}`, body)).toEqual(expected);
    expect(valuesOf('POST', '/locks/x')).toEqual({ name: 'x', wait: '30s', hold: '30s' });
  });

  it.each([
    ['POST', '/locks/x?hold=1m', '{"hold":"2m"}', 'hold is given twice'],
    ['POST', '/locks/x?timeout=1m', '', 'unknown parameter timeout'],
    ['POST', '/locks/x', '{"__proto__":1}', 'unknown parameter __proto__'],
    ['POST', '/locks/x', '[]', 'JSON object'],
    ['POST', '/locks/x?mode=both', '', 'read or write'],
    ['POST', '/locks/x?permits=1.5', '', 'whole number'],
    ['POST', '/locks/x?id=a%20b', '', 'letters, digits'],
    ['POST', '/locks/x?id=nightly', '', 'such as a UUID'],
    ['POST', '/elections/x', `{"id":"${ID.slice(1)}"}`, '16 to 64'],
    ['POST', '/locks/x?hold=-1s', '', 'a duration'],
    ['POST', '/locks/x?metadata=job', '', 'JSON object'],
    ['POST', '/locks/', '', '1 to 1,024 characters'],
    ['POST', '/locks/%ff', '', 'percent-encoded'],
    ['POST', '/jobs/x?every=1h', '', 'atMost is missing'],
    ['PUT', '/locks/x/', '', 'letters, digits'],
  ])('is rejected with an explanation if it is invalid: %s %s %s', (method, url, body, hint) => {
    expect(() => readRequest(method, url, body)).toThrow(failure('INVALID_ARGUMENT', hint));
  });
});
