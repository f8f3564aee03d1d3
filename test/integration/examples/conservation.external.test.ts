/** `SEED` selects other input and faults. It does not determine how the processes interleave. */
import { expect, test } from 'vitest';
import type { Worker } from '../../../examples/stage/worker.ts';
import type { Transfer } from '../../../examples/transfer/bank.ts';
import { SeededRandom } from '../../../harness/util/seeded-random.ts';
import { needs, POSTGRES } from '../../support/conditions.ts';
import type { QueryFault } from './query-fault.ts';
import { column, createBanks, useRecipes, type Recipe } from './recipe.ts';

const SEED = Number(process.env.SEED ?? 1);

/** Kills one process and freezes another at each point. Two more finish the work, and then the frozen ones resume. */
async function runWithFaults(
  recipe: Recipe,
  random: SeededRandom,
  points: readonly Pick<QueryFault, 'when' | 'sql'>[],
): Promise<void> {
  const victims: Worker[] = [];
  for (const point of points) {
    for (const signal of ['SIGKILL', 'SIGSTOP'] as const) {
      // Shops with the same name have the same buyers. So some buyers retry elsewhere, and others never return.
      const name = signal === 'SIGKILL' ? `killed-${victims.length}` : random.pick(['a', 'b']);
      victims.push(
        await recipe.start(name, { ...point, signal, occurrence: random.pick([1, 2, 3]) }),
      );
    }
  }
  await Promise.all([recipe.run('a'), recipe.run('b')]);
  for (const victim of victims) victim.signal('SIGCONT');
  await Promise.all(victims.map(({ finished }) => finished));
}

/** Replays the calls to the payment provider, and returns the buyer of each charge that was not refunded. */
function payingBuyers(lines: readonly string[]): (string | undefined)[] {
  const charges = new Map<string | undefined, string | undefined>();
  for (const words of lines.map((line) => line.split(' '))) {
    if (words[0] === 'charges') charges.set(words.at(-1), words[1]);
    if (words[0] === 'refunds') charges.delete(words.at(-1));
  }
  return [...charges.values()];
}

needs(POSTGRES).describe(`recipes under random input and crashes, seed ${SEED}`, () => {
  const setUp = useRecipes();

  test.concurrent('every transfer ends, and every balance matches the journals', async () => {
    await using recipe = await setUp('transfer');
    const random = new SeededRandom(SEED);
    const banks = await createBanks(recipe);
    const accounts = ['north/1', 'north/2', 'south/1', 'south/2'];
    const expected = new Map(accounts.map((name) => [name, 100]));
    for (const [name, bank] of Object.entries(banks)) {
      // Both banks use the same ids. The small amounts cannot empty an account, so the order does not matter.
      for (let id = 0; id < 25; id += 1) {
        await bank.query('insert into transfer values ($1, $2, $3, $4)', [
          id,
          `${name}/${random.pick(['1', '2'])}`,
          random.pick(random.chance(0.1) ? ['north/99', 'east/1'] : accounts),
          random.chance(0.1) ? 401 : random.pick([1, 2, 3, 4]),
        ]);
      }
    }

    await runWithFaults(recipe, random, [
      { when: 'before', sql: 'balance - ' },
      { when: 'before', sql: 'balance + ' },
      { when: 'after', sql: 'balance + ' },
    ]);

    const balances: unknown[] = [];
    for (const bank of Object.values(banks)) {
      const { rows } = await bank.query<Transfer & { state: string }>('table transfer');
      for (const { source, target, amount, state } of rows) {
        expect(state).toBe(expected.has(target) && amount <= 400 ? 'done' : 'refused');
        if (state === 'refused') continue;
        expected.set(source, Number(expected.get(source)) - amount);
        expected.set(target, Number(expected.get(target)) + amount);
      }
      balances.push(...(await column(bank, 'select balance::int from account order by name')));
    }
    expect(balances).toEqual([...expected.values()]);
  });

  test.concurrent('every coupon is sold once, and only its buyer pays, once', async () => {
    await using recipe = await setUp('coupons');
    const random = new SeededRandom(SEED);
    const database = await recipe.database('schema.sql');
    const stock = Math.floor(random.between(25, 40));
    await database.query('update coupons.sale set coupons_left = $1', [stock]);
    recipe.environment.BUYERS = '20';

    await runWithFaults(recipe, random, [
      { when: 'after', sql: 'from coupons.sold' },
      { when: 'after', sql: 'set open_payment' },
      { when: 'before', sql: 'into coupons.sold' },
      { when: 'after', sql: 'into coupons.sold' },
    ]);

    const buyers = await column(database, 'select buyer from coupons.sold');
    expect(await column(database, 'select coupons_left from coupons.sale')).toEqual([0]);
    expect(buyers).toHaveLength(stock);
    expect(new Set(buyers).size).toBe(stock);
    expect(payingBuyers(recipe.lines).toSorted()).toEqual(buyers.toSorted());
  });
});
