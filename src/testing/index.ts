// Keep the exports in the same order as `docs/reference/library-testing.md`.
export { TestCluster } from './test-cluster.ts';
export type { TestClusterOptions, Place, LockPlace, TestServerOptions } from './test-cluster.ts';
export { TestProcess } from './test-process.ts';
export type { TestProcessOptions, SleepOptions } from './test-process.ts';
export { connectToServer } from './connect-to-server.ts';
export { ApiServer } from './api-server/api-server.ts';
export type { ApiServerOptions, ApiServerState, TokenSubject } from './api-server/api-server.ts';
export type { Served, InterruptionKind, InterruptionOptions } from './api-server/listener.ts';
export { ApiHandler } from './api-server/handler.ts';
export type { ApiHandlerOptions } from './api-server/handler.ts';
export type {
  ApiRequest,
  ApiAnswer,
  WholeAnswer,
  WatchAnswer,
  WatchSink,
} from './api-server/api-request.ts';
export type { UserInfo } from './api-server/tokens.ts';
export type { Clock, Random } from '../util/clock.ts';
