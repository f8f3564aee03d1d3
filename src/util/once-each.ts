/**
 * Maximum number of distinct texts to report. Warnings of admission policies may contain object names, so their number
 * is unbounded.
 */
const MAX_REPORTED = 100;

export function onceEach(report: (text: string) => void): (text: string) => void {
  const reported = new Set<string>();
  return (text) => {
    if (reported.size >= MAX_REPORTED || reported.has(text)) return;
    reported.add(text);
    report(text);
  };
}
