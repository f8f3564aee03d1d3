import { expect } from 'vitest';
import { startDatabase } from '../../../examples/stage/database.ts';
import { Stage } from '../../../examples/stage/stage.ts';
import { needs, POSTGRES } from '../../support/conditions.ts';

// On SIGTERM, the calls that are waiting for the lock fail. Their errors must not end the process, because another call
// still holds the lock.
needs(POSTGRES).test(
  'on SIGTERM, the coupons example still gives a coupon to every buyer who has paid',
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
