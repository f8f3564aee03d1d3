import type { VirtualHost } from '../../../../src/testing/virtual/host.ts';

/** A message that has crossed the network, or the end of a program's sleep. It takes effect when it is delivered. */
export interface Delivery {
  readonly kind: 'read' | 'write' | 'response' | 'event' | 'wake-up';
  /** The machine that has sent the request, or receives any other kind. */
  readonly host: VirtualHost;
  /** The request or Lease that it concerns, for the timeline. */
  readonly subject: string;
  /** Deliveries of the same stream must keep their order. */
  readonly stream?: object;
  readonly deliver: () => void;
  /** Reports a broken connection to the process. */
  readonly reset?: () => void;
}
