import 'reflect-metadata';
import { Injectable } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { describe } from 'vitest';
import { currentHold, LeaseholdModule, Locked } from '../../../src/adapters/nestjs/index.ts';
import type { Held } from '../../../src/index.ts';
import { testCallers } from '../contract/callers.ts';
import { testGuarantees } from '../contract/guarantees.ts';
import { LOCK, type Work } from '../contract/protected-work.ts';
import { VirtualEnvironment, type EntryPoint } from '../contract/virtual-environment.ts';

@Injectable()
class Invoices {
  @Locked(LOCK)
  async send(work: Work): Promise<void> {
    await work(currentHold() as Held);
  }
}

const decorated: EntryPoint = async (leasehold) => {
  const imports = [LeaseholdModule.forClient(leasehold)];
  const app = await Test.createTestingModule({ imports, providers: [Invoices] }).compile();
  await app.init();
  return { run: (work) => app.get(Invoices).send(work), shutDown: () => app.close() };
};

describe('@Locked', () => {
  testGuarantees(() => VirtualEnvironment.create(decorated));
  testCallers((leasehold) => decorated(leasehold, leasehold.clock));
});
