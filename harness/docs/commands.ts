import { readPage } from './tables.ts';

/** Returns the first command on a page that starts with these words. */
export function commandOn(page: string, start: string): string {
  const [command] = new RegExp(`(?<=^\\$ )${start}(.*\\\\\\n)*.*`, 'm').exec(readPage(page)) ?? [];
  if (command === undefined) throw new Error(`${page} has no command "${start}"`);
  return command;
}
