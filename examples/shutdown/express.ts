/** An Express server whose requests hold locks. It shuts down gracefully on SIGTERM. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import express from 'express';
import { connect } from 'leasehold';
import { sendInvoice } from './invoice.ts';
import { shutDownOnSignals } from './shutdown.ts';

// The client stays open until the handler below closes it.
const leasehold = await connect({ releaseOnSignals: 'unless-handled' });
const app = express();

app.post('/invoices', async (_, response) => {
  response.send(await leasehold.lock('invoices').run(sendInvoice));
});

const server = app.listen(Number(process.env.PORT ?? 8080));
await once(server, 'listening');
console.log(`serves at port ${String((server.address() as AddressInfo).port)}`);
shutDownOnSignals(leasehold, server, () => new Promise((resolve) => server.close(resolve)));
