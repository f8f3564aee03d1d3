/** Number of concurrent customers. */
const CUSTOMERS = 20;
const ORDERS = 100;

/** Simulates customers who add items to random orders, `items` in total. */
export async function serveCustomers(
  items: number,
  add: (order: string) => Promise<void>,
): Promise<void> {
  let left = items;
  const serve = async (): Promise<void> => {
    while (left > 0) {
      left -= 1;
      await add(`order-${String(Math.floor(Math.random() * ORDERS))}`);
    }
  };
  await Promise.all(Array.from({ length: CUSTOMERS }, serve));
}
