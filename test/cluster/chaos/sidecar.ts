import { once } from 'node:events';
import { PodGate } from '../../../src/sidecar/pod-gate.ts';
import { HttpServer } from '../../../src/sidecar/http-server.ts';
import { Sidecar } from '../../../src/sidecar/sidecar.ts';
import { connectWithRetry, end, finishing, record, settings } from './self.ts';

/**
 * This process works like `leasehold sidecar`, but uses the worker's simulated clock and records its events in a
 * history file.
 */
const leasehold = await connectWithRetry();
const sidecar = new Sidecar(leasehold);
const gate = new PodGate({}, 'chaos');
const server = new HttpServer(sidecar, gate, leasehold.clock);
await server.listen(settings.sidecar ?? 0);
if (!finishing.aborted) await once(finishing, 'abort');
record({ type: 'closing' });
await sidecar.close();
await leasehold.close();
await server.close();
end();
