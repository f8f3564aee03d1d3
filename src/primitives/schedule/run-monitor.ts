import { entryOf, type RunEntry } from '../../protocol/schedule.ts';
import type { ScheduleTarget } from './target.ts';

/** Watches the session of a run for whose end this process waits, so that a wait for a dead process is reported. */
export class RunMonitor {
  readonly #target: ScheduleTarget;
  #current: { readonly id: string; stop: () => void } | undefined;

  constructor(target: ScheduleTarget) {
    this.#target = target;
  }

  follow(run: RunEntry): void {
    if (run.id === this.#current?.id) return;
    this.stop();
    const { context, name } = this.#target;
    const entry = entryOf(run);
    if (context.sessions.ownerOf(entry)) return;
    const current = {
      id: run.id,
      // A shorter run needs no watch, because its process cannot seem dead yet.
      stop: context.deps.clock.schedule((run.ttl * 1_000) / 2, () => {
        current.stop = context.deaths.follow(entry, name.original, 0, { reportsSilence: true });
      }),
    };
    this.#current = current;
  }

  stop(): void {
    this.#current?.stop();
    this.#current = undefined;
  }
}
