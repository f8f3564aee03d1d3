/**
 * Generates the animation in the README. Records three workers that share a lock, kills one worker, freezes another,
 * and draws the recording.
 *
 * Run it with `npm run picture`.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { draw } from './picture/draw.ts';
import { record } from './picture/record.ts';

const file = join(import.meta.dirname, '../docs/images/takeover.svg');
writeFileSync(file, draw(await record()));
console.log(`${file} written`);
