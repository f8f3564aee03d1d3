import { Option, type Command } from 'commander';
import { addClusterOptions, type ClusterFlags } from '../../cli-runtime/connection-options.ts';
import { plainExitCodesHelp, type ExitCodeHelp } from '../../cli-runtime/exit-codes.ts';
import type { RepairWork } from './repair-run.ts';

export interface RepairFlags extends ClusterFlags {
  readonly yes?: true;
  readonly dryRun?: true;
  readonly output?: 'json';
  /** Set by the dashboard, which confirms in a dialog instead of in the terminal. */
  readonly dialog?: (work: RepairWork) => Promise<number>;
}

/** Exit codes of all repair commands, in addition to the common ones. */
const EXIT_CODES: readonly ExitCodeHelp[] = [
  ['66', 'there is no Lease with this name'],
  ['73', 'the Lease or the namespace cannot be used: it belongs to another program, or is missing'],
  ['80', 'nothing was changed: not confirmed, or stdin is not a terminal and --yes is missing'],
];

/**
 * Adds the options, help text and action that all repair commands share.
 *
 * @param exitCodes - exit codes specific to this command
 * @param load - lazily imports the command's handler, which returns the exit code
 */
export function addRepair(
  command: Command,
  manual: string,
  exitCodes: readonly ExitCodeHelp[],
  load: () => Promise<(name: string, flags: never) => Promise<number>>,
): void {
  command
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--dry-run', 'show what would be done, but do nothing')
    .addOption(
      new Option('-o, --output <format>', 'machine-readable output').choices(['json', 'yaml']),
    );
  addClusterOptions(command)
    .addHelpText('after', manual + plainExitCodesHelp([...EXIT_CODES, ...exitCodes]))
    .action(async (name: string, flags: RepairFlags) => {
      const run = await load();
      process.exitCode = await run(name, flags as never);
    });
}
