import { join } from 'node:path';

/** The root folder of this checkout. */
export const ROOT = join(import.meta.dirname, '../..');
