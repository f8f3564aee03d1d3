import 'reflect-metadata';
import { once } from 'node:events';
import { Controller, Get, Injectable, Module, Param } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Leasehold, type LeaseholdEvent, type ScheduledRun } from 'leasehold';
import { currentHold, LeaseholdModule, Locked, Scheduled } from 'leasehold/nestjs';

@Injectable()
class Reports {
  @Scheduled('report', { cron: '* * * * * *', atMost: '5s' })
  write({ tick }: ScheduledRun): void {
    console.log(`tick ${tick.toISOString()}`);
  }

  beforeApplicationShutdown(): void {
    console.log('shutting down');
  }
}

@Controller()
class Invoices {
  readonly #leasehold: Leasehold;

  constructor(leasehold: Leasehold) {
    this.#leasehold = leasehold;
  }

  @Locked('invoice-:id')
  @Get('pay/:id')
  async pay(@Param('id') id: string): Promise<string> {
    console.log(`paying ${id}`);
    // Hold the lock until the test writes to standard input.
    await once(process.stdin, 'data');
    return currentHold().valid ? `${this.#leasehold.namespace}: paid ${id}` : 'lost';
  }
}

function onEvent(event: LeaseholdEvent): void {
  if (event.type === 'waiting') console.log(`waiting for ${event.lock}`);
}

@Module({
  imports: [LeaseholdModule.forRootAsync({ useFactory: () => ({ onEvent }) })],
  providers: [Reports],
  controllers: [Invoices],
})
class Application {}

async function main(): Promise<void> {
  const app = await NestFactory.create(Application);
  app.enableShutdownHooks();
  await app.listen(0, '127.0.0.1');
  console.log(`listening on ${await app.getUrl()}`);
}

void main();
