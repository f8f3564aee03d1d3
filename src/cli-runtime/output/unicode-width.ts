/**
 * An entry point of its own, which `width.ts` loads only for text that needs it. The Unicode patterns of `string-width`
 * cost about as much CPU time as the start of Node, even in a file that is only parsed.
 */
export { default as stringWidth } from 'string-width';
