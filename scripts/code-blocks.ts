/** Yields the `ts` code blocks of a Markdown page, or of the TSDoc in a source file. */
export function* blocksOf(text: string): Generator<string> {
  const fence = /^([ *]*)```ts\n([\s\S]*?)^[ *]*```$/gm;
  for (const [, indent, body] of text.matchAll(fence)) {
    const prefix = indent ?? '';
    yield (body ?? '')
      .split('\n')
      .map((line) => (line.startsWith(prefix) ? line.slice(prefix.length) : line.trimStart()))
      .map((line) => (prefix.includes('*') ? line.replace(/^\*\s?/, '') : line))
      .join('\n');
  }
}
