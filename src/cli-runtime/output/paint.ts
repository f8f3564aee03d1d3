import { styleText } from 'node:util';

export type Colour = 'red' | 'yellow' | 'green' | 'dim' | 'bold';

/** Adds a colour to the text, if colours are on. */
export type Paint = (colour: Colour, text: string) => string;

/** Colours for stdout. They are enabled in a terminal; `NO_COLOR` and `FORCE_COLOR` override that. */
export const paintStdout: Paint = (colour, text) =>
  styleText(colour, text, { stream: process.stdout });

/** The columns of the terminal. Undefined if stdout is not a terminal or has no size, as in some containers. */
export function terminalWidth(): number | undefined {
  const { isTTY, columns } = process.stdout;
  return isTTY && columns > 0 ? columns : undefined;
}
