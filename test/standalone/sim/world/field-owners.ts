import type { Lease, ManagedFields } from '../../../../src/protocol/lease.ts';

type Group = 'spec' | 'labels' | 'annotations';
type Fields = Record<string, Record<string, unknown>>;

/**
 * Tracks `metadata.managedFields` for one Lease. For each field, records the field manager that last changed the field,
 * and the API server's time of that change.
 */
export class FieldOwners {
  readonly #owners = new Map<string, string>();
  readonly #times = new Map<string, string>();
  /** A cache of each manager's fields; undefined after a change. */
  #fields: Map<string, Fields> | undefined;

  /** Reads the field owners from the `managedFields` of a stored Lease. */
  static of(lease: Lease): FieldOwners {
    const owners = new FieldOwners();
    for (const { manager = '', time = '', fieldsV1 = {} } of lease.metadata.managedFields ?? []) {
      owners.#times.set(manager, time);
      for (const [group, fields] of Object.entries(fieldsV1)) {
        for (const field of Object.keys(fields as object)) {
          owners.#owners.set(`${group.slice(2)}:${field.slice(2)}`, manager);
        }
      }
    }
    return owners;
  }

  wrote(before: Lease | undefined, after: Lease, by: string, wall: number): void {
    this.#compare('spec', before?.spec, after.spec, by);
    this.#compare('labels', before?.metadata.labels, after.metadata.labels, by);
    this.#compare('annotations', before?.metadata.annotations, after.metadata.annotations, by);
    this.#times.set(by, `${new Date(wall).toISOString().slice(0, 19)}Z`);
  }

  list(): ManagedFields[] {
    this.#fields ??= this.#byManager();
    return Array.from(this.#fields, ([manager, fieldsV1]) => ({
      manager,
      operation: 'Update',
      time: this.#times.get(manager) ?? '',
      fieldsV1,
    }));
  }

  #byManager(): Map<string, Fields> {
    const managers = new Map<string, Fields>();
    for (const [path, manager] of this.#owners) {
      const colon = path.indexOf(':');
      let groups = managers.get(manager);
      if (!groups) managers.set(manager, (groups = {}));
      const fields = (groups[`f:${path.slice(0, colon)}`] ??= {});
      fields[`f:${path.slice(colon + 1)}`] = {};
    }
    return managers;
  }

  #compare(group: Group, before: object = {}, after: object = {}, by: string): void {
    const old = before as Record<string, unknown>;
    const next = after as Record<string, unknown>;
    for (const key in old) {
      if (next[key] !== undefined && next[key] !== null) continue;
      if (this.#owners.delete(`${group}:${key}`)) this.#fields = undefined;
    }
    for (const key in next) {
      const value = next[key];
      if (value === undefined || value === null || value === old[key]) continue;
      const path = `${group}:${key}`;
      if (this.#owners.get(path) === by) continue;
      this.#owners.set(path, by);
      this.#fields = undefined;
    }
  }
}
