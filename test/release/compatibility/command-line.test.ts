import { expect, it } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { unlisted } from '../breaks.ts';
import { PACKAGES, VERSIONS, type Version } from './builds.ts';

/** The options and exit codes that `--help` documents for one command. */
interface Manual {
  readonly options: readonly string[];
  readonly exitCodes: readonly string[];
}

async function helpOf(version: Version, ...command: readonly string[]): Promise<string> {
  const words = [`${PACKAGES[version]}/dist/cli/main.js`, ...command, '--help'];
  const { output } = await Program.spawn(process.execPath, words, { COLUMNS: '500' }).finished;
  return output;
}

/**
 * Extracts the options and exit codes from a help text. The result has one item per option, such as
 * `-o, --output <format>`. It also has one item for each allowed value of an option.
 */
function manualOf(help: string): Manual {
  const options = [
    ...help.matchAll(/^ {2}(-\S+(?: --\S+)?(?: [<[]\S+)?)(?: {2,}|\n)((?:.*\n {6,})*.*)/gm),
  ].flatMap(([, option = '', text = '']) => {
    const [, choices = ''] = /\(choices:([^)]*)\)/.exec(text.replace(/\s+/g, ' ')) ?? [];
    const chosen = [...choices.matchAll(/"([^"]+)"/g)].map(([, one = '']) => `${option} ${one}`);
    return [option, ...chosen];
  });
  const [, codes = ''] = help.split('\nExit code: ');
  const exitCodes = [...codes.matchAll(/^ {2}(\d\S*) /gm)].map(([, code = '']) => code);
  return { options, exitCodes };
}

async function manualsOf(version: Version): Promise<Record<string, Manual>> {
  const help = await helpOf(version);
  const manuals: Record<string, Manual> = { leasehold: manualOf(help) };
  const list = help.match(/^.*Commands:\n(?: .*\n)+/gm)?.join('') ?? '';
  for (const [, command = ''] of list.matchAll(/^ {2}([a-z]+) /gm)) {
    manuals[command] = manualOf(await helpOf(version, command));
  }
  return manuals;
}

it('the CLI has every command, option, option value and exit code of the released CLI', async () => {
  const [released, current] = await Promise.all(VERSIONS.map(manualsOf));
  expect(Object.keys(released ?? {}).length).toBeGreaterThan(10);
  const missing = Object.entries(released ?? {}).flatMap(([command, { options, exitCodes }]) => {
    const now = current?.[command];
    if (!now) return [`the command ${command}`];
    return [
      ...options.filter((one) => !now.options.includes(one)).map((one) => `${command} ${one}`),
      ...exitCodes
        .filter((one) => !now.exitCodes.includes(one))
        .map((one) => `${command}: the exit code ${one}`),
    ];
  });
  expect(unlisted('flags', missing)).toEqual([]);
});
