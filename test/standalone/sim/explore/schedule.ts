/** What happens at one step, instead of the delivery that is due. The steps of a run count from 1. */
export interface Deviation {
  readonly step: number;
  readonly action: string;
}

/** The deviations of one run, in the order of their steps. */
export type Schedule = readonly Deviation[];

const EMPTY = 'none';

export function formatSchedule(schedule: Schedule): string {
  return schedule.map(({ step, action }) => `${step}:${action}`).join() || EMPTY;
}

/** Returns undefined if the text is not a result of {@link formatSchedule}. */
export function parseSchedule(text: string): Schedule | undefined {
  const schedule = [...text.matchAll(/(\d+):([\w-]+)/g)].map(([, step, action = '']) => ({
    step: Number(step),
    action,
  }));
  return formatSchedule(schedule) === text ? schedule : undefined;
}
