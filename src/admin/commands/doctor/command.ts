import { Option, type Command } from 'commander';
import { addClusterOptions } from '../../../cli-runtime/connection-options.ts';
import type { DoctorFlags } from './context.ts';
import { plainExitCodesHelp } from '../../../cli-runtime/exit-codes.ts';

const MANUAL = `
The results depend on where it runs, so also run it in the application's Pod:
  kubectl exec POD -- npx leasehold doctor

Prints errors first, then warnings, each with a remedy, and counts the other
results. It checks
  the configuration, and whether the API server can be reached
  the versions of leasehold, Node and Kubernetes
  this machine's clock against the server's
  whether fencing tokens fit into 64 bits
  the permissions for each feature, with the RBAC rule to add if one is missing
  the API server's latency, and how long an outage the TTL tolerates
  overdue sessions, stuck locks and deadlocks, with commands to repair them
  locks whose holderIdentity was overwritten
  reservations that block a queue, were edited, or hold no lock
  broken barriers, recent takeovers of elections, and old locks of Terraform
  whether the lock servers are reachable, and have enough replicas
  Pods that have the sidecar's label, but no sidecar
  whether the guard protects this namespace, and whether an operator runs

It is read-only, with two exceptions. To query lock servers, it creates its own
session. With --write it measures writes on temporary Leases named
leasehold-doctor-*, which it deletes immediately. Without permission to list
Leases it skips the checks of sessions and locks.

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
    .summary('check configuration, permissions, latency and locks')
    .description('Checks everything that locks and elections need.')
    .usage('[options]')
    .option('--ttl <duration>', "your applications' TTL, to check against the latency", '15s')
    .option('--write', 'also measure the latency of writes')
    .addOption(
      new Option('-A, --all-namespaces', 'check the Leases of all namespaces').conflicts(
        'namespace',
      ),
    )
    .option('--verbose', 'also show checks that passed')
    .addOption(
      new Option('-o, --output <format>', 'machine-readable output').choices(['json', 'yaml']),
    );
  addClusterOptions(command)
    .addHelpText('after', MANUAL + EXIT_CODES)
    .action(async (flags: DoctorFlags) => {
      const { runDoctor } = await import('./run.ts');
      process.exitCode = await runDoctor(flags);
    });
}
