import { expect, test } from 'vitest';
import { toErrorResponse } from '../../../src/sidecar/http-error.ts';
import { readRequest, ROUTES } from '../../../src/sidecar/request.ts';
import { TestCluster } from '../../../src/testing/test-cluster.ts';
import { invalid } from '../../../src/util/errors.ts';
import { processWarnings } from '../support/diagnostics.ts';
import { SidecarPod } from '../support/world/sidecars.ts';

const CONTROL_TEXT = 'a\u001b[31m\r\nb\u0000\u009b\u202e';

/** Each value is JSON, because `JSON.stringify()` cannot produce all of them. */
const VALUES = [
  ...[CONTROL_TEXT, '', ' ', '\ud800', '__proto__', 'constructor', '..', 'x'.repeat(1_024)],
  ...['0', '0.0001ms', '596h', `${'9'.repeat(400)}s`, '5 constructor', '0 0 30 2 *', '*/0 * * * *'],
  ...[0, -1, 0.5, 2 ** 31 - 1, 1e300, null, true, [], {}, { toString: 1 }, { a: CONTROL_TEXT }],
]
  .map((value) => JSON.stringify(value))
  .concat(
    '1e999',
    '['.repeat(8_000) + ']'.repeat(8_000),
    `{"a":${'['.repeat(8_000)}${']'.repeat(8_000)}}`,
  );

/** Valid values of the parameters without which an operation fails before it uses the others. */
function requiredOf(operation: string, tested: string): Record<string, unknown> {
  if (operation.startsWith('acquire')) return { wait: 0 };
  if (operation === 'finishRun') return { outcome: 'failed' };
  if (operation !== 'startRun') return {};
  return {
    atMost: '1m',
    ...(/cron|timeZone/.test(tested) ? { cron: '0 * * * *' } : { every: '1h' }),
  };
}

const OPERATIONS = ROUTES.flatMap(({ template, operations }) =>
  Object.entries(operations)
    .filter(([, { parameters }]) => parameters.length > 0)
    .map(([method, operation]) => ({ method: method.toUpperCase(), template, ...operation })),
);

test.each(OPERATIONS)(
  '$method $template responds to any input without a 500 and without control characters',
  { tags: 'long' },
  async ({ method, template, id, parameters }) => {
    processWarnings(); // Some of the names cause one.
    await using cluster = new TestCluster();
    const pod = new SidecarPod(cluster, 'pod');
    const gone = new AbortController().signal;
    const wrong: string[] = [];
    let count = 0;
    for (const { name, in: location } of parameters) {
      if (location === 'header') continue;
      for (const json of VALUES) {
        count += 1;
        const value: unknown = JSON.parse(json);
        const text = typeof value === 'string' ? value.toWellFormed() : json;
        const path = template.replaceAll(/\{(.*?)\}/g, (_, key) =>
          location === 'path' && key === name
            ? encodeURIComponent(text)
            : `n${count}`.padEnd(16, 'n'),
        );
        const fields = Object.entries(requiredOf(id, name))
          .filter(([key]) => key !== name)
          .map(([key, valid]) => `"${key}":${JSON.stringify(valid)}`);
        if (location === 'query') fields.push(`"${name}":${json}`);
        const send = async (): Promise<unknown> =>
          pod.sidecar.handle(readRequest(method, path, `{${fields.join()}}`), {
            arrivedAt: pod.now,
            gone,
          });
        send().catch((error: unknown) => {
          const { status, message } = toErrorResponse(error);
          if (status === 500 || /[\p{Cc}\p{Cf}]/u.test(message))
            wrong.push(`${name}=${json.slice(0, 40)}: ${status} ${message.slice(0, 200)}`);
        });
      }
    }
    // Valid requests that wait longer than this have not failed.
    await cluster.advance('35s');
    expect(wrong).toEqual([]);
  },
);

test('an error names the input in one line, with its control characters escaped', () => {
  const { message } = toErrorResponse(invalid('unknown parameter a\u001b\rb \n c'));
  expect(message).toBe(String.raw`unknown parameter a\u{1b}\u{d}b c`);
});
