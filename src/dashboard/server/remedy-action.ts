import type { Command, Remedy } from '../../diagnosis/problem.ts';
import type { LeaseNames } from '../../inspect/views.ts';
import type { Action } from '../shared/messages.ts';
import { actionOn } from './actions.ts';

/**
 * Returns the button for the first `leasehold` command in the remedy of a lock. It takes its arguments from that
 * command, so that the two cannot differ.
 *
 * @param attempt - the holder to which the remedy applies
 */
export function remedyAction(
  remedy: Remedy,
  lock: LeaseNames,
  attempt?: string,
): Action | undefined {
  return remedy.flatMap(({ command }) => (command && actionOf(command, lock, attempt)) ?? []).at(0);
}

function actionOf(command: Command, lock: LeaseNames, attempt = ''): Action | undefined {
  const [program, verb, name = '', ...flags] = command;
  const flag = (word: string): string => flags[flags.indexOf(word) + 1] ?? '';
  if (program !== 'leasehold') return undefined;
  switch (verb) {
    case 'release':
      return flags.includes('--ask')
        ? actionOn('ask', lock)
        : actionOn('take', lock, { attempt: flag('--attempt') });
    case 'revoke':
      return actionOn('revoke', { namespace: lock.namespace, lease: name });
    case 'unreserve':
      return actionOn('unreserve', lock, { attempt, owner: flag('--owner') });
    case 'resume':
      return actionOn('resume', lock);
    case 'resize':
      return actionOn('resize', lock, { permits: flag('--permits'), stated: flag('--stated') });
    default:
      return undefined;
  }
}
