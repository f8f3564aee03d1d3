import { expect } from 'vitest';
import { startDatabase } from '../../../examples/stage/database.ts';
import { Stage } from '../../../examples/stage/stage.ts';
import { needs, POSTGRES } from '../../support/conditions.ts';

// Those who wait for the lock are refused then, and that must not end the process under the one who has it.
needs(POSTGRES).test(
  'a shop that is told to end gives a coupon to whom it has charged',
  async () => {
    await using stage = await Stage.start();
    const database = await startDatabase(stage);
    await database.run(new URL('../../../examples/coupons/schema.sql', import.meta.url));
    const shop = await stage.worker('shop-1', {
      program: new URL('../../../examples/coupons/main.ts', import.meta.url),
      environment: { DATABASE_URL: database.url, BUYERS: '25' },
    });
    await shop.printed(/^charges /);
    shop.signal('SIGTERM');
    await shop.finished;
    const { rowCount } = await database.client.query('select from coupons.sold');
    expect(rowCount).toBe(shop.count(/^charges /));
  },
);
