// Keep the exports in the same order as in `docs/reference/library-nestjs.md`.
export { LeaseholdModule } from './module.ts';
export type { LeaseholdModuleOptions, LeaseholdModuleAsyncOptions } from './module.ts';
export { Locked, LeaderOnly, WhileLeading, Scheduled } from './decorators.ts';
export type { LockedOptions, MethodDecoratorOf } from './decorators.ts';
export { currentHold } from './current-hold.ts';
export type { Hold } from './current-hold.ts';
export { LeaseholdHealthIndicator } from './health.ts';
export type { LeaseholdHealth } from './health.ts';
