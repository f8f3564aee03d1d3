/**
 * Maximum number of distinct texts to report. Warnings of admission policies may contain object names, so their number
 * is unbounded.
 */
const MOST_TOLD = 100;

export function onceEach(tell: (text: string) => void): (text: string) => void {
  const told = new Set<string>();
  return (text) => {
    if (told.size >= MOST_TOLD || told.has(text)) return;
    told.add(text);
    tell(text);
  };
}
