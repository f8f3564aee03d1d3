import { expect, test } from 'vitest';
import { runExample } from './playing.ts';

test.concurrent(
  'the shutdown example finishes requests that hold locks, and exits within its deadline',
  async ({ onTestFinished }) => {
    const output = await runExample('shutdown', onTestFinished);
    for (const framework of ['express', 'fastify']) {
      const lines = output.split('\n').filter((line) => line.startsWith(`${framework}  `));
      const messages = lines.map((line) => line.slice(framework.length + 2));
      expect(messages).toEqual([
        expect.stringMatching(/^serves /),
        'sends an invoice',
        'accepts no more requests',
        'has sent the invoice',
        'sends an invoice',
        'has sent the invoice',
        'ends',
        // The example starts the server a second time, with work that would take a minute. The server aborts that work
        // when it shuts down.
        expect.stringMatching(/^serves /),
        'sends an invoice',
        'accepts no more requests',
        'ends',
      ]);
    }
    const responses = output.split('\n').filter((line) => line.startsWith('requests: '));
    expect(responses).toEqual([
      'requests: 200 and 200, and a late one is refused',
      'requests: 500 and 500, and a late one is refused',
      'requests: 200 and 200, and a late one is refused',
      'requests: 500 and 500, and a late one is refused',
    ]);
  },
);

test.concurrent(
  'the orders example loses no update when it uses a lock server',
  async ({ onTestFinished }) => {
    const output = await runExample('orders', onTestFinished);
    expect(output).toMatch(/^main\.ts +3000 of 3000 items are there$/m);
  },
);
