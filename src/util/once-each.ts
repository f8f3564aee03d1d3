/**
 * Maximum number of distinct messages to report and remember. Admission warnings may contain object names, so without a
 * limit the set of messages could grow forever.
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
