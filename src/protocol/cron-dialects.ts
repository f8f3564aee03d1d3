/**
 * Describes a cron expression in the syntax of another scheduler: the name of that scheduler (`of`), and the equivalent
 * leasehold options.
 */
export interface ForeignCron {
  readonly of: string;
  /** The equivalent options, as source code. */
  readonly options: string;
}

const DAYS = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT'] as const;
/** The highest values for seconds, minutes, hours, days of the month and months. */
const MAX_FIELD_VALUES = [59, 59, 23, 31, 12] as const;
const SYSTEMD_SHORTHANDS: Record<string, string> = {
  minutely: '* * * * *',
  hourly: '0 * * * *',
  daily: '0 0 * * *',
  weekly: '0 0 * * MON',
  monthly: '0 0 1 * *',
  yearly: '0 0 1 1 *',
};

/**
 * Detects a cron expression that was written for another scheduler, such as Quartz or systemd. Reports only expressions
 * that are invalid in leasehold or mean something different there.
 */
export function foreignCron(expression: string): ForeignCron | undefined {
  const text = expression.trim();
  const zoned = /^(?:CRON_)?TZ=(\S+)\s+(.+)$/.exec(text);
  if (zoned) {
    const [, zone = '', rest = ''] = zoned;
    const options = foreignCron(rest)?.options ?? `cron: '${rest}'`;
    return { of: 'Kubernetes', options: `${options}, timeZone: '${zone}'` };
  }
  const every = /^@every\s+((?:\d+(?:\.\d+)?(?:ms|s|m|h))+)$/.exec(text)?.[1];
  if (every !== undefined) return { of: 'Go', options: `every: '${every}'` };
  const rate = /^rate\((\d+) (minute|hour)s?\)$/.exec(text);
  if (rate) return { of: 'AWS', options: `every: '${rate[1] ?? ''}${rate[2]?.[0] ?? ''}'` };
  const inner = /^cron\((.*)\)$/.exec(text)?.[1];
  const fields = (inner ?? text).trim().split(/\s+/);
  // An AWS expression has six fields, from minute to year. A six-field leasehold expression starts with seconds
  // instead. So detect AWS by a year in the last field, or by a `?` (any day) in leasehold's hour or month position.
  const isAws =
    inner ?? (fields[2]?.includes('?') || fields[4]?.includes('?') || isYear(fields[5]));
  if (fields.length === 6 && isAws) return { of: 'AWS', options: fromQuartz(['0', ...fields]) };
  // A crontab line with its command can have seven words too.
  if (fields.length === 7 && (isYear(fields[6]) || fields[6]?.startsWith('*')))
    return { of: 'Quartz', options: fromQuartz(fields) };
  if (fields.some((field) => /^H\b/.test(field))) {
    const some = fields.map((field, index) => fromJenkins(field, index));
    return { of: 'Jenkins', options: `cron: '${some.join(' ')}'` };
  }
  const calendar = fromSystemd(text);
  return calendar === undefined ? undefined : { of: 'systemd', options: `cron: '${calendar}'` };
}

/**
 * Whether the expression looks like Quartz syntax (it has `?`) and has numeric weekdays. Those are ambiguous: 1 is
 * Sunday in Quartz, but Monday in leasehold.
 */
export function hasAmbiguousWeekdays(expression: string): boolean {
  const fields = expression.trim().split(/\s+/);
  return fields.length === 6 && fields[3] === '?' && /^[1-7]/.test(fields[5] ?? '');
}

/**
 * If Kubernetes reads a step of this valid expression differently than leasehold, returns the expression for the CronJob's
 * days. Both run if either field for days matches, unless one is a wildcard. They disagree on which steps are wildcards.
 */
export function kubernetesEquivalent(expression: string): string | undefined {
  const fields = expression.trim().split(/\s+/);
  const [minute, hour, day = '', month, weekday = ''] = fields;
  const isCronJob = fields.length === 5 && !/[LW]/i.test(day) && !/[L#+]|(?<!\/)7/i.test(weekday);
  if (!isCronJob) return undefined;
  const days = day === '1/1' && !isWildcard(weekday) ? '1-31' : plainWildcard(day, weekday);
  const weekdays = plainWildcard(weekday, day).split(',').map(untilSaturday).join(',');
  if (days === day && weekdays === weekday) return undefined;
  return [minute, hour, days, month, weekdays].join(' ');
}

/** Whether Kubernetes takes the field for a wildcard. */
function isWildcard(field: string): boolean {
  return /(?:^|,)[*?](?:\/1)?(?:,|$)/.test(field);
}

/** Removes the step from a wildcard, if the step would override the other field for days. */
function plainWildcard(field: string, other: string): string {
  return isWildcard(field) && field.includes('/') && !isWildcard(other) ? '*' : field;
}

/** A step such as `1/2` ends on Saturday in Kubernetes. In leasehold it can reach 7, which is Sunday. */
function untilSaturday(part: string): string {
  const [, from = '', step = ''] = /^(\w+)\/(\d+)$/.exec(part) ?? [];
  const first = Number(from) || DAYS.findIndex((name) => name === from.toUpperCase());
  return first > 0 && (7 - first) % Number(step) === 0 ? `${first}-6/${step}` : part;
}

function isYear(field = ''): boolean {
  return /^(?:19|20)\d\d/.test(field);
}

function fromQuartz([second = '0', ...fields]: readonly string[]): string {
  const [minute = '', hour = '', day = '', month = '', weekday = ''] = fields;
  const times = [second, minute, hour, day, month].map((field, index) =>
    field.replace('?', '*').replace(/^(\d+)\//, (_, from: string) => {
      const isAll = Number(from) === (index < 3 ? 0 : 1);
      return isAll ? '*/' : `${from}-${String(MAX_FIELD_VALUES[index])}/`;
    }),
  );
  const days = weekday
    .replace('?', '*')
    .replace(/^L$/, '7')
    .replace(/(?<![#/\d])[1-7](?!\d)/g, (number) => DAYS[Number(number) - 1] ?? '');
  const line = [...times, days].join(' ').replace(/^0 /, '');
  const years = fields[5] ?? '*';
  return `cron: '${line}'${years === '*' ? '' : ', in every year'}`;
}

/** Replaces Jenkins's `H`, a hash of the job name, with a fixed number. */
function fromJenkins(field: string, index: number): string {
  const first = index < 2 ? '0' : '1';
  return field.replace(
    /^H(?:\((\d+)-(\d+)\))?(\/\d+)?/,
    (_, from?: string, to?: string, step?: string) =>
      step === undefined
        ? (from ?? first)
        : `${from === undefined ? '*' : `${from}-${to ?? ''}`}${step}`,
  );
}

function fromSystemd(text: string): string | undefined {
  const word = Object.hasOwn(SYSTEMD_SHORTHANDS, text) ? SYSTEMD_SHORTHANDS[text] : undefined;
  const found =
    /^(?:([A-Z][a-z]{2}(?:(?:\.\.|,)[A-Z][a-z]{2})*)\s*)?(?:\*-(\*|\d+)-(\*|\d+)\s*)?(?:(\*|\d+):(\*|\d+)(?::(\d+))?)?$/.exec(
      text,
    );
  if (word !== undefined || !found || text === '') return word;
  const [, weekdays = '*', month = '*', day = '*', hour = '0', minute = '0', second = '0'] = found;
  const plain = (number: string): string => (number === '*' ? number : String(Number(number)));
  const line = [second, minute, hour, day, month].map(plain);
  return [...line, weekdays.toUpperCase().replaceAll('..', '-')].join(' ').replace(/^0 /, '');
}
