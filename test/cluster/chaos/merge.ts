import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Entry, Line, WorkerProcess } from './history.ts';

/** A worker process, and the path of the history file that it wrote. */
export interface RecordedProcess extends WorkerProcess {
  readonly history: string;
}

/**
 * Yields the entries of all histories in time order. The files are read line by line, so memory use does not grow with
 * the length of the run.
 *
 * @param slots - for each worker, its processes in the order in which they ran
 */
export async function* merged(
  slots: readonly (readonly RecordedProcess[])[],
): AsyncGenerator<Entry, void> {
  const heads: { entry: Entry; source: AsyncGenerator<Entry, void> }[] = [];
  const advance = async (source: AsyncGenerator<Entry, void>): Promise<void> => {
    const next = await source.next();
    if (!next.done) heads.push({ entry: next.value, source });
  };
  for (const slot of slots) await advance(linesOf(slot));
  while (heads.length > 0) {
    const first = heads.reduce((least, head) =>
      head.entry.line.at < least.entry.line.at ? head : least,
    );
    heads.splice(heads.indexOf(first), 1);
    yield first.entry;
    await advance(first.source);
  }
}

async function* linesOf(processes: readonly RecordedProcess[]): AsyncGenerator<Entry, void> {
  for (const from of processes) {
    const input = createReadStream(from.history);
    for await (const text of createInterface({ input, crlfDelay: Infinity })) {
      // Skip an incomplete line: the process may have been killed while writing it.
      if (text.endsWith('}')) yield { from, line: JSON.parse(text) as Line };
    }
  }
}
