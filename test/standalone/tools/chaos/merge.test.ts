import { writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { useDirectory } from '../../../support/directory.ts';
import { HistoryWriter } from '../../../cluster/chaos/history.ts';
import { merged } from '../../../cluster/chaos/merge.ts';

const directory = useDirectory();

test('the histories of all workers are merged in time order', async () => {
  const recorded = (process: string, ...times: number[]): Parameters<typeof merged>[0][0][0] => {
    const history = directory(process);
    const writer = new HistoryWriter(history);
    for (const at of times) writer.write({ type: 'closing', at });
    writer.close();
    return { process, history };
  };
  const slots = [[recorded('w0.1', 1, 4), recorded('w0.2', 7)], [recorded('w1.1', 2, 3, 9)]];
  const order: string[] = [];
  for await (const { from, line } of merged(slots)) {
    order.push(`${from.process} ${line.at}`);
  }
  expect(order).toEqual(['w0.1 1', 'w1.1 2', 'w1.1 3', 'w0.1 4', 'w0.2 7', 'w1.1 9']);
});

test('the truncated last line in the history of a killed worker is ignored', async () => {
  const history = directory('killed');
  await writeFile(history, '{"type":"closing","at":1}\n{"type":"clo');
  const lines: unknown[] = [];
  for await (const { line } of merged([[{ process: 'w0.1', history }]])) {
    lines.push(line);
  }
  expect(lines).toEqual([{ type: 'closing', at: 1 }]);
});
