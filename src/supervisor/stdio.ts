import type { StdioOptions } from 'node:child_process';

type Stdio = Exclude<StdioOptions, string>;

/**
 * Returns the option `stdio` of `spawn`.
 *
 * @param inherited - descriptors that the child gets under the same numbers, besides 0, 1 and 2
 * @param others - what the child gets under other numbers, or instead of our 0, 1 or 2
 */
export function stdioWith(
  inherited: readonly number[],
  others: Readonly<Record<number, Stdio[number]>> = {},
): Stdio {
  const passed = [0, 1, 2, ...inherited];
  const length = Math.max(...passed, ...Object.keys(others).map(Number)) + 1;
  return Array.from({ length }, (_, fd) => others[fd] ?? (passed.includes(fd) ? fd : 'ignore'));
}
