import { X509Certificate } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { ApiServer } from '../../../src/testing/index.ts';
import { createServingCertificate } from '../../../src/util/certificates.ts';

const YEAR_MS = 365 * 24 * 3_600_000;

describe('the serving certificate', () => {
  it('is valid for localhost and signed by its own CA', () => {
    const { ca, certificate } = createServingCertificate(Date.now(), 'kube-apiserver');
    const server = new X509Certificate(certificate);
    const authority = new X509Certificate(ca);
    expect(server.checkIssued(authority)).toBe(true);
    expect(server.verify(authority.publicKey)).toBe(true);
    expect(authority.ca).toBe(true);
    expect(server.checkHost('localhost')).toBe('localhost');
    expect(server.checkIP('127.0.0.1')).toBe('127.0.0.1');
    expect(server.checkIP('::1')).toBe('::1');
  });

  it('encodes dates after 2049 correctly', () => {
    const { ca } = createServingCertificate(Date.UTC(2060, 5, 1), 'kube-apiserver');
    expect(new Date(new X509Certificate(ca).validTo).getUTCFullYear()).toBe(2061);
  });

  it("is reused from a server's saved state unless the certificate has expired", async () => {
    await using first = await ApiServer.start();
    const state = first.state();
    await using second = await ApiServer.start({ state });
    expect(second.ca).toBe(first.ca);
    const certificate = createServingCertificate(Date.now() - YEAR_MS - 1_000, 'kube-apiserver');
    await using third = await ApiServer.start({ state: { ...state, certificate } });
    expect(new X509Certificate(third.ca).validToDate.getTime()).toBeGreaterThan(Date.now());
  });
});
