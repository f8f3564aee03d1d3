import {
  findHolder,
  notifyHolder,
  releaseHolder,
} from '../../../../src/admin/repair/release-by-force.ts';
import { deleteSessions, unreserve } from '../../../../src/admin/commands/reserve/unreserve.ts';
import { deleteRevokedSession, revoke, settleLocks } from '../../../../src/session/revoke.ts';
import type { RemedyStep } from '../../../../src/diagnosis/problem.ts';
import { writeReleaseRequests } from '../../../../src/primitives/lock/release-request.ts';
import { findSemaphore, resize } from '../../../../src/primitives/lock/resize.ts';
import { rewind } from '../../../../src/primitives/schedule/pause-and-trigger.ts';
import { readSession } from '../../../../src/session/liveness/session-state.ts';
import { must, sleep } from './helpers.ts';
import { adminTools } from './tools.ts';
import type { World } from './world.ts';

const GRACE_PERIOD_MS = 30_000;

/** Carries out the command of a remedy with the functions behind the CLI. Throws if the command is unknown. */
export async function carryOut(world: World, { command }: RemedyStep): Promise<void> {
  if (!command) return;
  const { casContext, list } = adminTools(world);
  const [program, verb = '', name = '', object = ''] = command;
  const flag = (word: string): string => must(command[command.indexOf(word) + 1]);
  switch (program === 'kubectl' && verb !== 'logs' ? `${verb} ${name}` : verb) {
    case 'logs':
    case 'get pods':
      return;
    case 'delete pod': {
      const process = must(world.processes.find((one) => one.name === object));
      await Promise.race([process.close(), sleep(world, GRACE_PERIOD_MS)]);
      process.crash();
      return;
    }
    case 'delete lease':
      world.store.removeByHand(object);
      return;
    case 'annotate lease':
      world.store.editByHand(object, {
        annotations: { [must(command.at(-1)).slice(0, -1)]: null },
      });
      return;
    case 'label lease': {
      const [key = '', value = ''] = must(command.at(-1)).split('=');
      world.store.editByHand(object, { labels: { [key]: value } });
      return;
    }
    case 'release':
      if (command.includes('--ask')) await writeReleaseRequests(casContext, name, '');
      else {
        const holder = must((await findHolder(casContext, name, flag('--attempt'))).holder);
        await releaseHolder(casContext, holder);
        await notifyHolder(casContext, holder);
      }
      return;
    case 'unreserve':
      await deleteSessions(casContext, await unreserve(casContext, name, flag('--owner')));
      return;
    case 'resize':
    case 'resume': {
      if (command.includes('--rewind')) {
        await rewind(casContext, name, world.controlPlane.wall());
        return;
      }
      const stated = command.includes('--stated') ? Number(flag('--stated')) : undefined;
      const lock = must(await findSemaphore(casContext, name, stated));
      await resize(casContext, lock, verb === 'resume' ? lock.stated : Number(flag('--permits')));
      return;
    }
    case 'revoke': {
      const session = await readSession(casContext, name);
      if (!('lease' in session)) throw new Error(`session ${name} is ${session.state}`);
      const revoked = await revoke(casContext, session, false);
      await settleLocks(casContext, list, { name, uid: must(session.lease.metadata.uid) });
      if ('lease' in revoked) await deleteRevokedSession(casContext, revoked.lease);
      return;
    }
    default:
      throw new Error(`unknown command: ${command.join(' ')}`);
  }
}
