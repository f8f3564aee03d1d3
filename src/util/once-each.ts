/** How many different texts are told. That of an admission policy may contain names. */
const MOST_TOLD = 100;

export function onceEach(tell: (text: string) => void): (text: string) => void {
  const told = new Set<string>();
  return (text) => {
    if (told.size >= MOST_TOLD || told.has(text)) return;
    told.add(text);
    tell(text);
  };
}
