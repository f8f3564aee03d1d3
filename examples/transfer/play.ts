import { readFile } from 'node:fs/promises';
import { Client } from 'pg';
import { startDatabase } from '../stage/database.ts';
import { say, type Stage } from '../stage/stage.ts';
import type { Fault } from '../stage/worker.ts';

const OTHERS = ['teller-2', 'teller-3'];
/** A process prints this text after it has debited one account and before it credits the other. */
const MIDDLE = 'has debited';
const INITIAL_BALANCE = 100;

interface Banks {
  readonly clients: readonly Client[];
  /** The URLs of the databases, for the processes that perform the transfers. */
  readonly environment: Readonly<Record<string, string>>;
}

export async function play(stage: Stage): Promise<void> {
  const banks = await startBanks(stage);
  say('2 banks with a database each, 20 transfers between their accounts, 3 tellers');
  await round(stage, banks, 'naive.ts', 'SIGKILL');
  await round(stage, banks, 'main.ts', 'SIGKILL');
  await round(stage, banks, 'main.ts', 'SIGSTOP');
}

async function startBanks(stage: Stage): Promise<Banks> {
  const { url, client } = await startDatabase(stage);
  const connect = async (name: string): Promise<{ url: string; bank: Client }> => {
    await client.query(`create database ${name}`);
    const itsUrl = url.replace(/\w+$/, name);
    const bank = new Client({ connectionString: itsUrl });
    await bank.connect();
    stage.use({ [Symbol.asyncDispose]: () => bank.end() });
    return { url: itsUrl, bank };
  };
  const north = await connect('north');
  const south = await connect('south');
  return {
    clients: [north.bank, south.bank],
    environment: { NORTH_URL: north.url, SOUTH_URL: south.url },
  };
}

/** Resets both banks and runs all transfers. */
async function round(
  stage: Stage,
  { clients, environment }: Banks,
  program: string,
  signal?: Fault['signal'],
): Promise<void> {
  const schema = await readFile(new URL('bank.sql', import.meta.url), 'utf8');
  for (const bank of clients) await bank.query(schema);
  const options = { program: new URL(program, import.meta.url), environment };
  const fault = signal && { after: MIDDLE, signal };
  const first = await stage.worker('teller-1', { ...options, fault });
  await first.printed(new RegExp(MIDDLE));
  const others = await Promise.all(OTHERS.map((name) => stage.worker(name, options)));
  await Promise.all(others.map(({ finished }) => finished));
  if (signal === 'SIGSTOP') first.signal('SIGCONT');
  await first.finished;

  const isCompleted = others.some((teller) => teller.count(/another teller started/) > 0);
  const facts = [
    await audit(clients),
    ...(isCompleted ? ['completed by another'] : []),
    ...(first.count(/a later holder/) > 0 ? ['late write refused'] : []),
  ];
  const how = { SIGKILL: ', teller-1 killed halfway', SIGSTOP: ', teller-1 frozen halfway' };
  say(`${`${program}${signal ? how[signal] : ''}`.padEnd(35)}${facts.join('; ')}`);
}

/** Checks that the balance of each account matches the recorded transfers. */
async function audit(banks: readonly Client[]): Promise<string> {
  const wanted = new Map<string, number>();
  const add = (account: string, amount: number): void => {
    wanted.set(account, (wanted.get(account) ?? INITIAL_BALANCE) + amount);
  };
  const balances = new Map<string, number>();
  for (const bank of banks) {
    const { rows: done } = await bank.query<{ source: string; target: string; amount: number }>(
      `select source, target, amount from transfer where state <> 'refused'`,
    );
    for (const { source, target, amount } of done) {
      add(source, -amount);
      add(target, amount);
    }
    const { rows: accounts } = await bank.query<{ name: string; balance: number }>(
      'select name, balance::int from account',
    );
    for (const { name, balance } of accounts) balances.set(name, balance);
  }
  const money = [...balances.values()].reduce((sum, balance) => sum + balance, 0);
  const wrong = [...balances].flatMap(([name, balance]) => {
    const surplus = balance - (wanted.get(name) ?? INITIAL_BALANCE);
    if (surplus === 0) return [];
    return [`${name} HAS ${String(Math.abs(surplus))} TOO ${surplus < 0 ? 'LITTLE' : 'MUCH'}`];
  });
  const verdict = wrong.length === 0 ? 'each account is right' : wrong.join(', ');
  return `${String(money)} of ${String(INITIAL_BALANCE * balances.size)}: ${verdict}`;
}
