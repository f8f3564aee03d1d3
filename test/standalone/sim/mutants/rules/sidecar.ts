import type { Rules } from '../mutant.ts';

const CONNECTION = { test: 'test/standalone/sidecar/connection.test.ts' };
const PROCESSES = { test: 'test/standalone/sidecar/processes.test.ts' };

export const sidecar: Rules = {
  'sidecar-trusts-a-tunnel': {
    rule: "only if that is the peer's port",
    without: 'A tunnel that closes releases the locks of a live process.',
    file: 'src/sidecar/connection.ts',
    find: 'remotePort !== port ||',
    replace: '',
    shownBy: CONNECTION,
  },
  'sidecar-counts-a-reset': {
    rule: 'A reset, further data or a close by the sidecar proves nothing',
    without: 'A reset releases the locks of a live process.',
    file: 'src/sidecar/processes.ts',
    find: "if (end !== 'fin') return;",
    replace: '',
    shownBy: PROCESSES,
  },
  'sidecar-counts-its-own-close': {
    rule: 'A reset, further data or a close by the sidecar proves nothing',
    without: "The peer's reaction to the sidecar's FIN counts as its end.",
    file: 'src/sidecar/connection.ts',
    find: 'socket.writable &&',
    replace: '',
    shownBy: CONNECTION,
  },
  'sidecar-ignores-data': {
    rule: 'A reset, further data or a close by the sidecar proves nothing',
    without: 'A connection that is in other use counts as the process.',
    file: 'src/sidecar/connection.ts',
    find: "socket.on('data', () => report('doubt'));",
    replace: '',
    shownBy: CONNECTION,
  },
  'sidecar-ends-every-claim': {
    rule: "only on request, or when the process has ended / ends that process's waits",
    without: 'The end of one process releases the locks of another.',
    file: 'src/sidecar/claims.ts',
    find: 'claim.owner !== owner || claim.over.aborted',
    replace: 'claim.over.aborted',
    shownBy: PROCESSES,
  },
  'sidecar-skips-the-lock-delay': {
    rule: 'releases its holds after / and their lock-delay',
    without: 'Writes of the ended process can arrive under the next holder.',
    file: 'src/sidecar/claim.ts',
    find: 'this.#crashDelayMs + this.#lockDelayMs',
    replace: 'this.#crashDelayMs',
    shownBy: PROCESSES,
  },
  'sidecar-skips-the-crash-delay': {
    rule: 'releases its holds after the [crash delay]',
    without: 'A request of the ended process takes effect under the next holder.',
    file: 'src/sidecar/claim.ts',
    find: 'this.#crashDelayMs + this.#lockDelayMs',
    replace: 'this.#lockDelayMs',
    shownBy: PROCESSES,
  },
  'sidecar-ignores-hold': {
    rule: 'a request sets `hold`',
    without: 'A lock is released while a subprocess works.',
    file: 'src/sidecar/sidecar.ts',
    find: "explicit.includes('hold') ? undefined :",
    replace: '',
    shownBy: PROCESSES,
  },
  'sidecar-keeps-a-shared-claim': {
    rule: 'a repeated `POST` names no process',
    without: 'A lock is released while a second process relies on it.',
    file: 'src/sidecar/claims.ts',
    find: 'if (claim.owner !== owner) claim.owner = undefined;',
    replace: '',
    shownBy: PROCESSES,
  },
  'sidecar-ignores-another-renewer': {
    rule: 'a request names another process',
    without: 'A lock is released while another process renews it.',
    file: 'src/sidecar/sidecar.ts',
    find: 'if (isOther) claim.owner = undefined;',
    replace: '',
    shownBy: PROCESSES,
  },
};
