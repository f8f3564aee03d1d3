import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { leaderLabelValue, leaseName, sessionPrefix } from '../../../src/protocol/lease-name.ts';
import { forAll } from './budget.ts';

const SUBDOMAIN = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;
const LABEL_VALUE = /^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$/;

/** A small alphabet, so that many names are nearly equal. It includes lone surrogates. */
const near = fc.constantFrom('a', 'A', '7', '-', '.', '/', ' ', 'é', 'e\u0301', '\ud83d', '\ude00');
const any = fc.nat({ max: 0xffff }).map((unit) => String.fromCharCode(unit));
const name = fc.oneof(
  fc.string({ unit: near, minLength: 1, maxLength: 6 }),
  fc.string({ unit: near, minLength: 1, maxLength: 300 }),
  fc.string({ unit: any, minLength: 1, maxLength: 4 }),
);

describe('generated names', () => {
  it('Lease names are DNS subdomains, and are distinct for distinct lock names', () =>
    forAll(200, [fc.uniqueArray(name, { minLength: 2, maxLength: 50 })], (originals) => {
      const leases = originals.map((original) => leaseName(original).lease);
      expect(new Set(leases).size).toBe(originals.length);
      expect(new Set(leases.map(leaderLabelValue)).size).toBe(originals.length);
      for (const lease of leases) {
        expect(lease).toMatch(SUBDOMAIN);
        expect(lease.length).toBeLessThanOrEqual(253);
        // Users copy Lease names from the cluster into commands, as lock names. A lock name that is a valid Lease name
        // must therefore map to that same Lease.
        expect(leaseName(lease).lease).toBe(lease);
      }
    }));

  it('session names, including the suffix, have at most 253 characters, and leader labels are valid label values', () =>
    forAll(2_000, [name], (original) => {
      const session = `${sessionPrefix(original)}-1f9a3c21`;
      expect(session).toMatch(SUBDOMAIN);
      expect(session.length).toBeLessThanOrEqual(253);
      const label = leaderLabelValue(leaseName(original).lease);
      expect(label).toMatch(LABEL_VALUE);
      expect(label.length).toBeLessThanOrEqual(63);
    }));
});
