import { cmd } from '../../cli-runtime/output/command-line.ts';
import type { Action } from './messages.ts';

/** Returns the CLI command that is equivalent to the action. */
export function commandOf(action: Action, values: Readonly<Record<string, string>> = {}): string {
  const { repair, target, namespace, attempt, tick, stated, owner = '' } = action;
  const which = attempt === undefined ? [] : ['--attempt', attempt];
  const whichTick = tick === undefined ? [] : ['--tick', tick];
  const reason = values.reason ? ['--reason', values.reason] : [];
  switch (repair) {
    case 'ask':
      return cmd`leasehold release ${target} --ask ${reason} -n ${namespace}`;
    case 'take':
      return cmd`leasehold release ${target} --force ${which} -n ${namespace}`;
    case 'resize':
      return cmd`leasehold resize ${target} --permits ${values.permits ?? '1'} ${stated === undefined ? [] : ['--stated', stated]} -n ${namespace}`;
    case 'unreserve':
      return cmd`leasehold unreserve ${target} --owner ${owner} -n ${namespace}`;
    case 'rewind':
      return cmd`leasehold resume ${target} --rewind -n ${namespace}`;
    case 'pause':
      return cmd`leasehold pause ${target} ${reason} -n ${namespace}`;
    case 'trigger':
      return cmd`leasehold trigger ${target} ${action.allUnfinished ? ['--all-unfinished'] : whichTick} -n ${namespace}`;
    case 'withdraw':
      return cmd`leasehold trigger ${target} --withdraw ${whichTick} -n ${namespace}`;
    case 'delete-pod':
      return cmd`kubectl delete pod ${target} -n ${namespace}`;
    default:
      return cmd`leasehold ${repair} ${target} -n ${namespace}`;
  }
}
