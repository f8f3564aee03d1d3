import { reservationIdentity } from '../../../src/admin/commands/reserve/identity.ts';
import { reserve as reserveLock } from '../../../src/admin/commands/reserve/reserve.ts';
import { ClientCore } from '../../../src/client/client-core.ts';
import { openCluster } from '../../../src/kube/cluster.ts';
import { Principal } from '../../../src/kube/principal.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import { productionDeps } from '../../../src/util/deps.ts';
import type { Fixture } from '../../support/fixture.ts';

/** Makes a reservation without the checks of the command. */
export async function storeReservation(
  { cluster, namespace }: Fixture,
  lock: string,
  owner: string,
): Promise<void> {
  const { transport, clock } = await openCluster({ kubeconfig: cluster.kubeconfigPath });
  const identity = reservationIdentity(owner, undefined);
  const settings = { namespace, identity, ttl: 300, principal: new Principal(undefined) };
  const deps = productionDeps(clock, () => undefined);
  const client = new ClientCore(transport, deps, settings, () => undefined);
  await reserveLock(client.context, { name: leaseName(lock), owner });
  await client.shutdown.close('call');
}
