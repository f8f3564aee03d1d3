import type { FaultKind } from './fault-kind.ts';

/** Another controller keeps the records of locks with a finalizer. */
export const FINALIZERS = {
  /** A person deletes the record as soon as nobody holds the lock. The record then terminates until the fault ends. */
  'free lock deleted under a finalizer': {
    weight: 3,
    inject: ({ world, dice, duration, later }) => {
      const { store, time } = world;
      const name = dice.pick(store.withRole('lock'));
      if (name === undefined || store.peek(name)?.metadata.finalizers?.length) return undefined;
      store.editByHand(name, { finalizers: ['example.com/inventory'] });
      const deleteIfFree = (): void => {
        if (world.holders(name).length === 0) store.removeByHand(name);
      };
      const unsubscribe = store.subscribe(name, () => void time.schedule(0, deleteIfFree));
      later(duration * 2, () => {
        unsubscribe();
        store.editByHand(name, { finalizers: [] });
      });
      return name;
    },
  },
} satisfies Record<string, FaultKind>;
