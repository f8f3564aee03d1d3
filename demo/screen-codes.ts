/** ECMA-48 control sequences, and the xterm extensions that all terminals support. */
const CSI = '\u001b[';

/** Switches to the alternate screen, hides the cursor and disables line wrapping. */
export const ENTER_ALT_SCREEN = `${CSI}?1049h${CSI}?25l${CSI}?7l`;
export const RESTORE = `${CSI}?7h${CSI}?25h${CSI}?1049l`;
export const HOME = `${CSI}H`;
export const CLEAR_TO_END_OF_LINE = `${CSI}K`;
export const CLEAR_BELOW = `${CSI}J`;
