/** Like `flush.ts`, for a worker that runs one file with Vite. It also saves Vite's code, to which V8's offsets refer. */
import { writeFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { takeCoverage } from 'node:v8';
import { afterAll, type WorkerGlobalState } from 'vitest';
import { RAW, productFile, transformedFile } from './paths.ts';

/** Vitest inlines source maps only under a debugger, and has no public function that returns them. */
declare const __vitest_worker__: WorkerGlobalState;

afterAll(async () => {
  // Write the coverage first, because V8 discards its counters of branches when a debugger disconnects.
  takeCoverage();
  const session = new Session();
  const files = new Map<string, string>();
  session.connect();
  session.on('Debugger.scriptParsed', ({ params: { url, scriptId } }) => {
    const file = productFile(url);
    if (file !== undefined) files.set(scriptId, file);
  });
  // The debugger reports all loaded scripts when it starts.
  await session.post('Debugger.enable');
  for (const [scriptId, file] of files) {
    const { scriptSource } = await session.post('Debugger.getScriptSource', { scriptId });
    if (!scriptSource.includes('__vite_ssr_')) continue;
    const saved = transformedFile(RAW, String(process.pid), scriptId);
    writeFileSync(saved, `${scriptSource}\n${sourceMapComment(file)}\n`);
  }
  session.disconnect();
});

function sourceMapComment(file: string): string {
  const map: unknown = __vitest_worker__.evaluatedModules.getModuleSourceMapById(file)?.map;
  if (!map) throw new Error(`Vitest has no source map of ${file}, so its coverage would be wrong`);
  const encoded = Buffer.from(JSON.stringify(map)).toString('base64');
  return `//# sourceMappingURL=data:application/json;base64,${encoded}`;
}
