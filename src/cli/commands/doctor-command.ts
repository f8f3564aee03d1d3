import { Option, type Command } from 'commander';
import { addClusterOptions } from '../../cli-runtime/connection-options.ts';
import type { DoctorFlags } from '../../admin/doctor/diagnose.ts';
import { plainExitCodesHelp } from '../../cli-runtime/exit-codes.ts';

const MANUAL = `
Checks everything from where it runs. So run it where the application runs, too:
  kubectl exec POD -- npx leasehold doctor

Names what is bad first, then warnings, each with its remedy, and counts the
rest. It checks
  the configuration, and whether the API server can be reached
  the versions of leasehold, Node and Kubernetes
  this machine's clock against the server's
  whether fencing tokens fit into 64 bits
  the permissions for each use, with the rule to add if one is missing
  how fast the API server answers, and which outage the ttl tolerates
  silent sessions, stuck locks and deadlocks, with the command that repairs them
  whether the lock servers can be reached, and are enough
  whether the guard protects this namespace, and whether an operator runs

It only reads, with two exceptions. It asks lock servers, if there are any, with
a session of its own. And --write also measures writes, on Leases of
its own named leasehold-doctor-*, which it deletes at once. Without permission
to list Leases it skips the checks of sessions and locks.

Examples
  leasehold doctor -n billing
  leasehold doctor -A
  leasehold doctor --write --ttl 5s
  leasehold doctor -o json | jq '.findings[] | select(.level == "bad")'

`;

const EXIT_CODES = plainExitCodesHelp([['1', 'a check found an error']]);

export function addDoctorCommand(program: Command): void {
  const command = program
    .command('doctor')
    .summary('check configuration, permissions, latency, locks')
    .description('Checks everything that locks and elections need.')
    .usage('[options]')
    .option('--ttl <duration>', 'the ttl to compare with the latency', '15s')
    .option('--write', 'measure writes, too')
    .addOption(
      new Option('-A, --all-namespaces', 'check the Leases of all namespaces').conflicts(
        'namespace',
      ),
    )
    .option('--verbose', 'show what is good, too')
    .addOption(
      new Option('-o, --output <format>', 'output for programs').choices(['json', 'yaml']),
    );
  addClusterOptions(command)
    .addHelpText('after', MANUAL + EXIT_CODES)
    .action(async (flags: DoctorFlags) => {
      const { runDoctor } = await import('../../admin/doctor/diagnose.ts');
      process.exitCode = await runDoctor(flags);
    });
}
