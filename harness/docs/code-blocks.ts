import { readPage } from './tables.ts';

/** Returns the code block of a documentation page that contains `text`. Throws unless there is exactly one. */
export function codeBlockWith(page: string, text: string): string {
  const blocks = [...readPage(page).matchAll(/^```\w+\n(.*?)^```$/gms)];
  const [block, ...others] = blocks
    .map(([, code = '']) => code)
    .filter((code) => code.includes(text));
  if (block === undefined || others.length > 0) {
    throw new Error(`${page} must have exactly one code block with ${text}`);
  }
  return block;
}
