import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/** Each order's item count is in a separate file. The files represent any store without transactions. */
const directory = process.env.ORDERS ?? '.';

/** A read-modify-write that is not atomic: a concurrent update between the read and the write is lost. */
export async function addItem(order: string): Promise<void> {
  const file = join(directory, order);
  const items = Number(await readFile(file, 'utf8'));
  const draft = `${file}.${String(process.pid)}-${crypto.randomUUID()}`;
  await writeFile(draft, String(items + 1));
  await rename(draft, file);
}
