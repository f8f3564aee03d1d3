/**
 * Records three workers that share a lock while one is killed and one is frozen, and draws the recording as the
 * animation in the README.
 *
 * Run it with `npm run picture`.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { draw } from './picture/draw.ts';
import { record } from './picture/record.ts';

const file = join(import.meta.dirname, '../docs/takeover.svg');
writeFileSync(file, draw(await record()));
console.log(`${file} written`);
