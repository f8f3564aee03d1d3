/** A duration in at most two units, as kubectl writes it: `45s`, `5m12s`, `3d4h`. */
export function durationText(seconds: number): string {
  if (seconds === Infinity) return '?';
  const whole = Math.floor(Math.abs(seconds));
  const sign = seconds <= -1 ? '-' : '';
  const [minutes, hours, days] = [60, 3_600, 86_400].map((unit) => Math.floor(whole / unit));
  if (whole < 120) return `${sign}${whole}s`;
  if (whole < 600) return `${sign}${units(minutes, 'm', whole % 60, 's')}`;
  if (whole < 3 * 3_600) return `${sign}${String(minutes)}m`;
  if (whole < 8 * 3_600)
    return `${sign}${units(hours, 'h', Math.floor((whole % 3_600) / 60), 'm')}`;
  if (whole < 2 * 86_400) return `${sign}${String(hours)}h`;
  if (whole < 8 * 86_400) {
    return `${sign}${units(days, 'd', Math.floor((whole % 86_400) / 3_600), 'h')}`;
  }
  return `${sign}${String(days)}d`;
}

function units(large = 0, largeUnit: string, small: number, smallUnit: string): string {
  return `${large}${largeUnit}${small === 0 ? '' : `${small}${smallUnit}`}`;
}

/** Joins up to `max` names with commas, followed by "and N more" if there are more. */
export function listed(names: readonly string[], max: number): string {
  if (names.length === 0) return 'nothing';
  const more = names.length - max;
  return `${names.slice(0, max).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** A number with its noun, such as `1 permit` or `2 permits`. */
export function counted(number: number, what: string): string {
  return `${number} ${what}${number === 1 ? '' : 's'}`;
}
