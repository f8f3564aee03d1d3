/**
 * Preloaded into an example process to inject a fault. The first time the process prints a given text, the process is
 * frozen or killed. This simulates a long GC pause, a VM migration or an OOM kill, at the same point in every run.
 */
const { FAULT_AFTER = '', FAULT_SIGNAL = 'SIGKILL' } = process.env;
const write = process.stdout.write.bind(process.stdout) as (...args: unknown[]) => boolean;
let hasFired = FAULT_AFTER === '';

process.stdout.write = (...args: unknown[]): boolean => {
  const isTaken = write(...args);
  if (!hasFired && String(args[0]).includes(FAULT_AFTER)) {
    hasFired = true;
    process.kill(process.pid, FAULT_SIGNAL);
  }
  return isTaken;
};
