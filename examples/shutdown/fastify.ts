/** A Fastify server whose requests hold locks. It shuts down gracefully on SIGTERM. */
import fastify from 'fastify';
import { connect } from 'leasehold';
import { sendInvoice } from './invoice.ts';
import { shutDownOnSignals } from './shutdown.ts';

// The client stays open until the handler below closes it.
const leasehold = await connect({ releaseOnSignals: 'unless-handled' });
const app = fastify();

app.post('/invoices', () => leasehold.lock('invoices').run(sendInvoice));

const address = await app.listen({ port: Number(process.env.PORT ?? 8080), host: '0.0.0.0' });
console.log(`serves at port ${new URL(address).port}`);
shutDownOnSignals(leasehold, app.server, () => app.close());
