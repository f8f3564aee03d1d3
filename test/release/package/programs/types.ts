/** Ordinary lines of an application that strict compiler options could reject. This program is only compiled. */
import { connect, isLeaseholdError } from 'leasehold';
import type * as library from 'leasehold';
import type * as nestjs from 'leasehold/nestjs';
import type * as redlock from 'leasehold/redlock';
import type * as testing from 'leasehold/testing';

export async function withOptionalSettings(signal?: AbortSignal): Promise<number> {
  const client = await connect({ namespace: process.env.NAMESPACE });
  return client.lock('a').run(() => 1, { signal });
}

export async function withTemporal(client: library.Leasehold): Promise<void> {
  const minute = Temporal.Duration.from({ minutes: 1 });
  await client.lock('a').run((held) => held.extend(minute), { timeout: minute, atMost: minute });
  const job = client.job('a', { every: minute, atMost: minute });
  await job.trigger({ tick: Temporal.Now.instant() });
  await job.trigger({ tick: Temporal.Now.zonedDateTimeISO() });
  // @ts-expect-error -- a duration is no options object
  await client.lock('a').acquire(minute);
  // @ts-expect-error -- an instant is no duration
  await client.lock('a').acquire({ timeout: Temporal.Now.instant() });
  // @ts-expect-error -- a tick needs a time zone
  await job.trigger({ tick: Temporal.Now.plainDateTimeISO() });
}

export function statusOf(error: unknown, retried: 'API_ERROR' | 'API_UNREACHABLE'): number {
  if (!isLeaseholdError(error)) throw error;
  if (isLeaseholdError(error, 'TIMEOUT')) return 409;
  if (isLeaseholdError(error, retried)) return 429;
  return error.code === 'LOST' ? 503 : 500;
}

export function textOf(result: string | library.LeaseholdError): string {
  return isLeaseholdError(result) ? result.code : result;
}

/** The names of the optional settings that reject `undefined`. */
type Rejecting<Options> = Options extends unknown
  ? {
      [Name in keyof Options]-?: undefined extends Options[Name]
        ? Record<Name, undefined> extends Pick<Options, Name>
          ? never
          : Name
        : never;
    }[keyof Options]
  : never;

type OptionsOf<Method extends (...args: never[]) => unknown, Index extends number> = NonNullable<
  Parameters<Method>[Index]
>;

type AllOptions =
  | library.ConnectOptions
  | library.LockOptions
  | library.AcquireOptions
  | library.TryOptions
  | library.ReleaseRequest
  | library.SemaphoreOptions
  | library.PermitOptions
  | library.TryPermitOptions
  | library.StatusOptions
  | library.ElectionOptions
  | library.StandOptions
  | library.JobOptions
  | library.PauseOptions
  | library.TriggerOptions
  | library.ShardsRunOptions
  | library.JoinOptions
  | library.ObserveOptions
  | library.WaitOptions
  | OptionsOf<library.LockServer['lock'], 1>
  | OptionsOf<library.LockServer['readWriteLock'], 1>
  | nestjs.LeaseholdModuleOptions
  | nestjs.LeaseholdModuleAsyncOptions
  | nestjs.LockedOptions
  | redlock.Settings
  | testing.TestClusterOptions
  | testing.TestServerOptions
  | testing.SleepOptions
  | testing.LockPlace
  | testing.ApiServerOptions
  | testing.ApiRequest
  | testing.InterruptionOptions
  | testing.TokenSubject
  | OptionsOf<testing.ApiServer['kubeconfig'], 0>;

export const noneRejectsUndefined = (name: Rejecting<AllOptions>): never => name;
