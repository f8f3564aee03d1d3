import type { Command } from 'commander';
import { addCompletionCommand } from './commands/completion-command.ts';
import { addDashboardCommand } from './commands/dashboard-command.ts';
import { addDescribeCommand } from './commands/describe-command.ts';
import { addDevCommand } from './commands/dev-command.ts';
import { addDoctorCommand } from './commands/doctor-command.ts';
import { addElectCommand } from './commands/elect-command.ts';
import { addExecCommand } from './commands/exec-command.ts';
import { addFenceCommand } from './commands/fence-command.ts';
import { addLsCommand } from './commands/ls-command.ts';
import { addOperatorCommand } from './commands/operator-command.ts';
import { addProbeCommand } from './commands/probe-command.ts';
import { addRepairCommands } from './commands/repair-commands.ts';
import { addRunCommand } from './commands/run-command.ts';
import { addServerCommand } from './commands/server-command.ts';
import { addSidecarCommand } from './commands/sidecar-command.ts';
import { addWatchCommand } from './commands/watch-command.ts';

/** All commands, in the order of `--help`. They import large modules only when they run, so that `--help` is fast. */
export const COMMANDS: readonly ((program: Command) => void)[] = [
  addExecCommand,
  addElectCommand,
  addRunCommand,
  addLsCommand,
  addDescribeCommand,
  addWatchCommand,
  addRepairCommands,
  addFenceCommand,
  addDoctorCommand,
  addDashboardCommand,
  addServerCommand,
  addSidecarCommand,
  addProbeCommand,
  addOperatorCommand,
  addDevCommand,
  addCompletionCommand,
];
