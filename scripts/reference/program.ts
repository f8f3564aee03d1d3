import { join } from 'node:path';
import ts from 'typescript';

/** Loads these files, relative to `root`, with the project's compiler options. */
export function programOf(root: string, sources: readonly string[]): ts.Program {
  const config = ts.getParsedCommandLineOfConfigFile(join(root, 'tsconfig.json'), undefined, {
    ...ts.sys,
    // Do not scan for source files: only `sources` and their imports are needed.
    readDirectory: () => [],
    onUnRecoverableConfigFileDiagnostic: ({ messageText }) => {
      throw new Error(ts.flattenDiagnosticMessageText(messageText, '\n'));
    },
  });
  const paths = sources.map((source) => join(root, source));
  return ts.createProgram(paths, config?.options ?? {});
}
