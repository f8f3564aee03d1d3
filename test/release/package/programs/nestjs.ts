import 'reflect-metadata';
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { Controller, Get, Injectable, Module, Param } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  Leasehold,
  untilAborted,
  type Leadership,
  type LeaseholdEvent,
  type ScheduledRun,
} from 'leasehold';
import { currentHold, LeaseholdModule, Locked, Scheduled, WhileLeading } from 'leasehold/nestjs';

@Injectable()
class Database {
  state = 'not ready';

  async onApplicationBootstrap(): Promise<void> {
    await setTimeout(500);
    this.state = 'open';
  }

  onModuleDestroy(): void {
    this.state = 'closed';
  }
}

@Module({ providers: [Database], exports: [Database] })
class DatabaseModule {}

@Injectable()
class Reports {
  readonly #database: Database;

  constructor(database: Database) {
    this.#database = database;
  }

  @WhileLeading(`mail-${process.pid}`)
  async send({ signal }: Leadership): Promise<void> {
    console.log(`at the start, the database is ${this.#database.state}`);
    await untilAborted(signal);
    console.log(`at the stop, the database is ${this.#database.state}`);
  }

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
  imports: [
    DatabaseModule,
    LeaseholdModule.forRootAsync({ isGlobal: true, useFactory: () => ({ onEvent }) }),
  ],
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
