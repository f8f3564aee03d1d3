import 'reflect-metadata';
import { Test } from '@nestjs/testing';
import type { Leasehold } from '../../../../src/index.ts';
import type { Build } from '../build.ts';

type Work = () => unknown;
type Method = (work: Work) => Promise<unknown>;

/**
 * Starts a NestJS application with one provider. Each of its methods calls the function that it is given.
 *
 * @param decorators - those of each method, from top to bottom
 * @param scheduled - what a method calls if a job or a term has started it
 */
export async function startNest<Name extends string>(
  { nest }: Build,
  client: Leasehold,
  decorators: Record<Name, unknown[]>,
  scheduled?: Work,
): Promise<Record<Name, Method>> {
  // eslint-disable-next-line @typescript-eslint/no-extraneous-class -- Node cannot run the syntax of decorators
  class Service {}
  const { prototype } = Service;
  for (const [key, list] of Object.entries<unknown[]>(decorators)) {
    const value = async (work: Work): Promise<unknown> => await (scheduled ?? work)();
    const method = { value, configurable: true, writable: true };
    Object.defineProperty(prototype, key, method);
    const decorated = Reflect.decorate(list as MethodDecorator[], prototype, key, method);
    Object.defineProperty(prototype, key, decorated);
  }
  const imports = [nest.LeaseholdModule.forClient(client)];
  const app = await Test.createTestingModule({ imports, providers: [Service] }).compile();
  app.useLogger(false);
  await app.init();
  return app.get<Record<Name, Method>>(Service);
}
