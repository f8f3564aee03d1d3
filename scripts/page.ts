import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { rolldown, type OutputChunk } from 'rolldown';

const SOURCES = 'src/dashboard/web';

/** Builds the web page of `leasehold dashboard`. The page is self-contained and loads nothing from other hosts. */
export async function buildPage(folder: string): Promise<OutputChunk[]> {
  const build = await rolldown({
    input: { page: join(SOURCES, 'main.tsx') },
    platform: 'browser',
    transform: { target: 'es2022' },
  });
  const { output } = await build.write({
    dir: folder,
    format: 'es',
    comments: false,
    minify: true,
    entryFileNames: '[name].js',
  });
  await build.close();
  for (const name of ['index.html', 'page.css', 'icon.svg']) {
    cpSync(join(SOURCES, name), join(folder, name));
  }
  return output.filter((one) => one.type === 'chunk');
}
