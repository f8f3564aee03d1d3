/** A worker thread that runs an embedded API server, and posts its connection data to the parent. */
import { parentPort } from 'node:worker_threads';
import { ApiServer } from '../../../src/testing/index.ts';

export interface Started {
  readonly url: string;
  readonly ca: string;
  readonly adminToken: string;
  /** The text of a kubeconfig. */
  readonly kubeconfig: string;
}

const server = await ApiServer.start();
const { url, ca, adminToken } = server;
const started: Started = { url, ca, adminToken, kubeconfig: server.kubeconfig() };
parentPort?.postMessage(started);
