const warned = new Set<string>();

/** Emits a process warning, once for each `problem`. `hint` is appended, and is computed only the first time. */
export function warnOnce(problem: string, hint: () => string = () => ''): void {
  if (warned.has(problem)) return;
  warned.add(problem);
  process.emitWarning(`leasehold: ${problem}${hint()}`);
}
