import type { Command } from 'commander';
import { addDescribeCommand } from '../admin/commands/describe/command.ts';
import { addDoctorCommand } from '../admin/commands/doctor/command.ts';
import { addLsCommand } from '../admin/commands/ls/command.ts';
import { addPauseCommand } from '../admin/commands/pause/command.ts';
import { addResumeCommand } from '../admin/commands/pause/resume-command.ts';
import { addReleaseCommand } from '../admin/commands/release/command.ts';
import { addReserveCommands } from '../admin/commands/reserve/commands.ts';
import { addResignCommand } from '../admin/commands/resign/command.ts';
import { addResizeCommand } from '../admin/commands/resize/command.ts';
import { addRevokeCommand } from '../admin/commands/revoke/command.ts';
import { addTriggerCommand } from '../admin/commands/trigger/command.ts';
import { addWatchCommand } from '../admin/commands/watch/command.ts';
import { addCompletionCommand } from './commands/completion/command.ts';
import { addDashboardCommand } from './commands/dashboard/command.ts';
import { addDevCommand } from './commands/dev/command.ts';
import { addElectCommand } from './commands/elect/command.ts';
import { addExecCommand } from './commands/exec/command.ts';
import { addFenceCommand } from './commands/fence/command.ts';
import { addOperatorCommand } from './commands/operator/command.ts';
import { addProbeCommand } from './commands/probe/command.ts';
import { addRunCommand } from './commands/run/command.ts';
import { addServerCommand } from './commands/server/command.ts';
import { addSidecarCommand } from './commands/sidecar/command.ts';

type AddCommands = (program: Command) => void;

/** The commands by task, in the order of `--help`. */
const GROUPS: readonly (readonly [heading: string, commands: readonly AddCommands[]])[] = [
  ['Basic Commands:', [addExecCommand, addElectCommand, addRunCommand, addReserveCommands]],
  [
    'Inspection and Troubleshooting Commands:',
    [addLsCommand, addDescribeCommand, addWatchCommand, addDoctorCommand, addDashboardCommand],
  ],
  [
    'Repair and Maintenance Commands:',
    [
      addReleaseCommand,
      addRevokeCommand,
      addResignCommand,
      addResizeCommand,
      addPauseCommand,
      addResumeCommand,
      addTriggerCommand,
    ],
  ],
  [
    'Cluster Component Commands:',
    [addOperatorCommand, addServerCommand, addSidecarCommand, addProbeCommand],
  ],
  ['Setup and Development Commands:', [addDevCommand, addFenceCommand, addCompletionCommand]],
];

/** All commands, in the order of `--help`. They import large modules only when they run, so that `--help` is fast. */
export const COMMANDS: readonly AddCommands[] = GROUPS.flatMap(([heading, commands]) =>
  commands.map((add) => (program: Command) => add(program.commandsGroup(heading))),
);
