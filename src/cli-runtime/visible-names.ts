import { invalid } from '../util/errors.ts';
import { visibleName } from '../util/invisible-characters.ts';
import { printable, shellWord } from './output/escape.ts';

/**
 * Rejects a name that looks like another one, as after a file with Windows line ends. The library allows more, because
 * a program may derive its names from any data.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function checkVisibleName(name: string): void {
  if (visibleName(name) !== name) throw invisible('name', name);
}

/** Also rejects control characters, because somebody must be able to type the owner for `unreserve`. */
export function checkVisibleOwner(owner: string): void {
  if (visibleName(owner) !== owner || printable(owner) !== owner) throw invisible('owner', owner);
}

/** Quotes a name if a message would otherwise hide a part of it. */
export function revealed(name: string): string {
  return visibleName(name) === name ? name : shellWord(name);
}

function invisible(what: string, text: string): Error {
  return invalid(
    `the ${what} ${shellWord(text)} has invisible characters, such as a line end or outer white space: remove them`,
  );
}
