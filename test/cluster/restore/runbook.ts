import { readFileSync } from 'node:fs';

/** Returns the command of docs/operations/restore.md that starts with `prefix`, so that the scenarios run what users read. */
export function runbookCommand(prefix: string): string {
  const page = readFileSync(
    new URL('../../../docs/operations/restore.md', import.meta.url),
    'utf8',
  );
  const command = page
    .split('\n')
    .map((line) => line.trim())
    .find((line) => line.startsWith(prefix));
  if (command === undefined) throw new Error(`docs/operations/restore.md has no command ${prefix}`);
  return command;
}
