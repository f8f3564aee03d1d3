import type { ApiServer } from '../../../harness/cluster/api-server.ts';
import { processorTimeOf } from '../../support/process-usage.ts';

/** The period of a container's CPU quota. Unused time does not carry over beyond it. */
const PERIOD_MS = 100;
const CHECK_EVERY_MS = 5;

/** Throttles a server like a container's CPU limit. It uses signals, because a cgroup would need root. */
export function limitCpu(server: ApiServer, cores: number): Disposable {
  const sample = () => ({ at: performance.now(), usedMs: processorTimeOf(server.pid) });
  let previous = sample();
  let budgetMs = 0;
  let isThrottled = false;
  const timer = setInterval(() => {
    if (!server.running) return;
    const next = sample();
    budgetMs += (next.at - previous.at) * cores - (next.usedMs - previous.usedMs);
    budgetMs = Math.min(budgetMs, PERIOD_MS * cores);
    previous = next;
    const isOverBudget = budgetMs < 0;
    if (isOverBudget !== isThrottled) server.signal(isOverBudget ? 'SIGSTOP' : 'SIGCONT');
    isThrottled = isOverBudget;
  }, CHECK_EVERY_MS);
  return {
    [Symbol.dispose]() {
      clearInterval(timer);
      server.signal('SIGCONT');
    },
  };
}
