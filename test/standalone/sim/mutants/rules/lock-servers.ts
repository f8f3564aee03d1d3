import type { Rules } from '../mutant.ts';

/** The mutants for lock servers. Their `rule` texts quote docs/protocol/lock-server.md. */
export const lockServers: Rules = {
  'server-speaks-without-its-lock': {
    rule: 'Right before it sends anything, a server checks that its hold of the partition is valid',
    without:
      'A server that is cut off from the API servers confirms locks that the next owner grants to others.',
    file: 'src/lock-server/server/connection.ts',
    find: 'this.#owner.ownsAll(partitionMask)',
    replace: 'this.#owner.ownsAll(0)',
    shownBy: { test: 'test/standalone/lock-server/connection.test.ts' },
  },
  'server-answers-after-its-release': {
    rule: 'The owner stops responding. / Then it releases the lock',
    without:
      'A server whose Pod was force-deleted releases its partitions, and keeps granting their locks alongside the next owner.',
    file: 'src/lock-server/server/serve.ts',
    find: 'const isValid = (): boolean => owned.valid;',
    replace: 'const isValid = (): boolean => true;',
    also: [
      {
        find: 'const named = host.served.end(partition);',
        replace: `
          if (!owned.valid) {
            clock.schedule(1_000, () => host.served.end(partition));
            return;
          }
          const named = host.served.end(partition);
        `,
      },
    ],
    shownBy: { test: 'test/standalone/lock-server/deletion.test.ts' },
  },
  'server-begin-forgets-the-names': {
    rule: 'keeps the names on the list, each with any lock',
    without: 'If the next owner crashes too, its successor does not wait for the clients.',
    file: 'src/lock-server/server/partition-term.ts',
    find: 'clients: stored?.clients && withAnyLock(stored.clients.keys()),',
    replace: 'clients: new Map(),',
    shownBy: { test: 'test/standalone/lock-server/crash.test.ts' },
  },
  'server-serves-unnamed-clients': {
    rule: 'The Lease names a client before the server handles its first request for a lock',
    without:
      'The server crashes before it has listed a holder, and the next owner grants the lock to another client.',
    file: 'src/lock-server/server/admission.ts',
    find: 'if (this.#registry.add(client)) {',
    replace: 'if (this.#registry.add(client) || this.#registry) {',
    shownBy: { test: 'test/standalone/lock-server/crash.test.ts' },
  },
  'server-lets-some-messages-pass': {
    rule: 'Later messages of that client wait, too',
    without:
      'A client requests a lock and cancels. The server handles the cancellation first, and grants a lock that is never released.',
    file: 'src/lock-server/server/admission.ts',
    find: 'if (waiting) {',
    replace: 'if (waiting && requestsLocks(message)) {',
    shownBy: { test: 'test/standalone/lock-server/full-memory.test.ts' },
  },
  'server-ignores-the-list-under-way': {
    rule: 'Until a new list is confirmed, only clients on both lists count as listed',
    without:
      'A client returns while a list without it is being written. The server crashes, and other clients get its locks.',
    file: 'src/lock-server/server/client-registry.ts',
    find: '!this.#inFlight?.names || isListedWithAnyLock(this.#inFlight.names, client)',
    replace: 'true',
    shownBy: { test: 'test/standalone/lock-server/client-registry.test.ts' },
  },
  'server-lists-only-who-waits': {
    rule: 'A name leaves the list when the server has forgotten the client',
    without: 'A new client replaces the current holders on the client list.',
    file: 'src/lock-server/server/client-registry.ts',
    find: 'new Map(this.#clients) : undefined',
    replace: 'new Map([...this.#waiting].map((name) => [name, ANY_LOCK])) : undefined',
    shownBy: { test: 'test/standalone/lock-server/crash.test.ts' },
  },
  'server-takes-quiet-clients-for-named': {
    rule: 'Then it must be listed again before its next request',
    without:
      'A client gets another lock after a while. The server crashes, and the next one grants that lock to others.',
    file: 'src/lock-server/server/client-registry.ts',
    find: 'clientLocks !== undefined && clientLocks.held === undefined',
    replace: 'clientLocks !== undefined',
    shownBy: { test: 'test/standalone/sessions/quiet-clients.test.ts' },
  },
  'server-lists-what-quiet-clients-hold': {
    rule: 'those that it holds or waits for',
    without:
      'A client that has waited for long is granted the lock. The server crashes, and the next one grants it to others.',
    file: 'src/lock-server/server/partition.ts',
    find: 'return new Set(entries.map(({ lock }) => hashOf(lock.name)));',
    replace: `
      const held = entries.filter(({ holds }) => holds);
      return new Set(held.map(({ lock }) => hashOf(lock.name)));
    `,
    shownBy: { test: 'test/standalone/sessions/quiet-clients.test.ts' },
  },
  'server-takes-missing-clients-for-quiet': {
    rule: 'No client counts as idle during a recovery',
    without:
      'A client has still not reported what it holds, and is listed without locks. If this owner crashes, too, others get them.',
    file: 'src/lock-server/server/admission.ts',
    find: 'if (this.#checkedAt === undefined) return;',
    replace: 'this.#checkedAt ??= clock.now();',
    shownBy: { test: 'test/standalone/sessions/quiet-clients.test.ts' },
  },
  'server-takes-the-list-for-removed': {
    rule: 'It serves unlisted clients when that is confirmed',
    without:
      'The server crashes, and the next owner finds the old list, which lacks the newer clients.',
    file: 'src/lock-server/server/client-registry.ts',
    find: 'if (this.#stored && !isListedWithAnyLock(this.#stored, client)) return false;',
    replace: `
      if (this.#inFlight && !this.#inFlight.names) return true;
      if (this.#stored && !isListedWithAnyLock(this.#stored, client)) return false;
    `,
    shownBy: { test: 'test/standalone/lock-server/client-registry.test.ts' },
  },
  'server-leaves-the-list-of-others': {
    rule: 'A server removes a list / that others have edited',
    without: 'An old Lease is restored, and the next owner trusts its outdated client list.',
    file: 'src/lock-server/server/partition-term.ts',
    find: 'isOwn ? next : { ...stored, clients: undefined }',
    replace: 'isOwn ? next : stored',
    shownBy: { test: 'test/standalone/lock-server/crash.test.ts' },
  },
  'server-lists-whom-it-knows': {
    rule: 'If it does not know all clients itself / it writes no list',
    without:
      'A server that stops soon after a crash lists only the clients that have reconnected. The next owner grants the locks of the others.',
    file: 'src/lock-server/server/partition.ts',
    find: 'if (this.isRecovering && !this.#recovery) return undefined;',
    replace: '',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-epoch-by-clock': {
    rule: 'Before its first response it writes a higher epoch into the Lease of the partition',
    without:
      'If the clock of the next owner is behind, its fences are lower. Resources refuse the holder, and accept stale writers.',
    file: 'src/lock-server/server/partition-term.ts',
    find: 'Math.max((stored?.epoch ?? 0) + 1, epoch)',
    replace: 'Math.max(1, epoch)',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-keeps-what-is-left-out': {
    rule: 'The server frees what the hello leaves out',
    without:
      'A client releases a lock while its connection is broken, and the lock stays taken forever.',
    file: 'src/lock-server/server/partition.ts',
    find: `
      this.#remove(entry);
      touched.add(entry.lock);
    `,
    replace: 'touched.add(entry.lock);',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-reads-old-connections': {
    rule: 'it reads nothing more from the earlier one',
    without: "A late hello does not name the client's latest grants, and others get those locks.",
    file: 'src/lock-server/server/partition-host.ts',
    find: 'client?.connection === connection ? client : undefined',
    replace: 'client',
    also: [{ find: 'known?.connection?.destroy();', replace: '' }],
    shownBy: { test: 'test/standalone/lock-server/full-memory.test.ts' },
  },
  'server-accepts-claims-at-any-time': {
    rule: 'It accepts a hold that it does not know only during its recovery',
    without: 'A client that was disconnected keeps using a lock that others have held since.',
    file: 'src/lock-server/server/partition.ts',
    find: 'this.#mayClaim(client, claim.lock) &&',
    replace: '',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'served-validity-from-answer': {
    rule: '`sentAt` is when it sent the last acknowledged message',
    without:
      'A paused process reads an old response, and relies on its locks for longer than the server keeps them.',
    file: 'src/lock-server/client/validity.ts',
    find: 'sentAt + VALIDITY_FRACTION * ttl',
    replace: 'this.#clock.now() + VALIDITY_FRACTION * ttl',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'served-hold-without-session': {
    rule: "All holds also need the client's session to be valid",
    without:
      'Servers treat a revoked session as proof that its process relies on no locks, but it still does.',
    file: 'src/lock-server/client/validity.ts',
    find: 'Math.min(this.#validUntil, this.#service.sessionValidUntil)',
    replace: 'this.#validUntil',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'served-validity-by-timer': {
    rule: 'The client relies on its holds in a partition until `sentAt` + 80 % of it',
    without:
      'The timers of a paused process do not fire, and it keeps using locks that others hold.',
    file: 'src/lock-server/client/validity.ts',
    find: 'if (this.#clock.now() < this.validUntil) return true;',
    replace: 'if (this.#validUntil > 0) return true;',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'served-grant-that-was-taken': {
    rule: 'A grant that is revoked before the client relies on it does not count',
    without: 'Somebody takes a lock by force, and two processes hold it, one of them forever.',
    file: 'src/lock-server/client/partition-client.ts',
    find: "attempt?.state !== 'waits' && attempt?.state !== 'granted'",
    replace: 'true',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-forgets-too-early': {
    rule: 'The server forgets a client, and frees its locks, when it has read nothing from it for the longest TTL',
    without: 'Another process gets the lock while the client still relies on the last response.',
    file: 'src/lock-server/server/partition-host.ts',
    find: 'now - client.lastMessageAt >= this.#options.ttl',
    replace: 'now - client.lastMessageAt >= this.#options.ttl / 2',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-promise-forgotten': {
    rule: 'for the longest TTL that any owner of the partition has promised',
    without:
      'A server with a shorter TTL forgets clients that rely on the longer TTL of the last owner.',
    file: 'src/lock-server/server/partition-term.ts',
    find: 'ttl: mayRely ? found.ttl : this.#ttl',
    replace: 'ttl: this.#ttl',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-takes-missing-for-dead': {
    rule: 'A missing session and a closed connection prove nothing',
    without: 'Somebody deletes the session of a living client, and others get its locks at once.',
    file: 'src/lock-server/server/serve.ts',
    find: 'const WATCH_TTL_SECONDS = 3_600;',
    replace: 'const WATCH_TTL_SECONDS = 0;',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-grants-before-recovery': {
    rule: 'A new owner grants nothing until the longest TTL that any owner has promised has passed',
    without:
      'The server crashes, and clients that have not found the next owner yet lose their locks.',
    file: 'src/lock-server/server/served-partitions.ts',
    find: 'clock.schedule(recoverFor,',
    replace: 'clock.schedule(0,',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-waits-for-no-holder': {
    rule: 'The recovery ends earlier when every client on the list has sent a hello or a goodbye, or is proven dead',
    without: 'In a rolling update, clients that find the next owner late lose their locks.',
    file: 'src/lock-server/server/recovery-state.ts',
    find: 'if (clientLocks.held?.size === 0) continue;',
    replace: 'continue;',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-believes-the-first-claim': {
    rule: 'If claims contradict each other, the later grants count',
    without: 'A late claim takes the lock from a process that was granted it since.',
    file: 'src/lock-server/server/partition.ts',
    find: 'mayHold({ holders: later }, mode, weight, of)',
    replace: 'mayHold(lock, mode, weight, of)',
    shownBy: { test: 'test/standalone/lock-server/partition.test.ts' },
  },
  'server-shares-the-fence-of-the-writer': {
    rule: 'A downgrade gives the holder a new token',
    without:
      'The holder becomes a reader beside others, and resources still accept its late writes.',
    file: 'src/lock-server/server/partition.ts',
    find: `entry.mode = 'shared';
    this.#assignToken(entry);`,
    replace: "entry.mode = 'shared';",
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-believes-a-missing-list': {
    rule: 'or without that Lease, the clients are unknown',
    without:
      'Somebody deletes the Lease of a partition, and the next owner grants locks that clients hold.',
    file: 'src/lock-server/server/partition-term.ts',
    find: 'written, before?.clients)',
    replace: 'written, before ? before.clients : new Map())',
    shownBy: { test: 'test/standalone/lock-server/crash.test.ts' },
  },
  'server-names-no-waiting-clients': {
    rule: 'The Lease names a client before the server handles its first request for a lock',
    without:
      'A client whose hello contains only a wait is granted the lock. The server crashes, and the next owner grants it to others.',
    file: 'src/lock-server/server/admission.ts',
    find: 'message.holds.length + message.waits.length > 0',
    replace: 'message.holds.length > 0',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-answers-while-it-hands-over': {
    rule: 'The owner stops responding',
    without:
      'A client is granted a lock while the server writes its last list. The next owner grants it to others.',
    file: 'src/lock-server/server/serve.ts',
    find: 'const named = host.served.end(partition);',
    replace: 'const named = [];',
    also: [
      {
        find: 'clients && withIdle(clients, named));',
        replace: 'clients); host.served.end(partition);',
      },
    ],
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-lists-no-waits': {
    rule: 'Then it writes which locks each client holds or waits for',
    without:
      'A new client is granted a lock before the existing waiters have reconnected to the next owner.',
    file: 'src/lock-server/server/partition.ts',
    find: 'waited: hashes(false)',
    replace: 'waited: new Set()',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-lists-whom-it-has-heard': {
    rule: 'Clients that have still not reported stay on the list',
    without:
      'Servers stop one after the other, and a client that has reached none of them loses its locks to others.',
    file: 'src/lock-server/server/partition.ts',
    find: 'new Map(this.#recovery?.clients)',
    replace: 'new Map()',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-writes-over-later-lists': {
    rule: 'a late write fails by its version',
    without:
      "A server's delayed last write replaces the client list of its successor, so the owner after that misses clients.",
    file: 'src/lock-server/server/partition-term.ts',
    find: `
      return { write: () => api.replace(text), done };
        });
      }
    `,
    replace: `
      const { uid, annotations } = text.metadata;
      const write = () => api.patch(this.#name, { metadata: { uid, annotations } });
      return { write, done }; }); }
    `,
    shownBy: { test: 'test/standalone/lock-server/crash.test.ts' },
  },
  'server-drops-what-it-may-not-say': {
    rule: 'If not, it closes that connection',
    without: 'A client never learns of its grant, and the lock stays taken.',
    file: 'src/lock-server/server/connection.ts',
    find: `
      this.destroy();
      return;
    `,
    replace: 'return;',
    shownBy: { test: 'test/standalone/lock-server/connection.test.ts' },
  },
  'server-takes-any-hello': {
    rule: 'It names the epoch, and counts for no other',
    without:
      "A delayed hello is treated as the client's full state, although the client has acquired other locks since.",
    file: 'src/lock-server/server/served-partitions.ts',
    find: 'if (epoch !== partition.epoch) return;',
    replace: '',
    shownBy: { test: 'test/standalone/lock-server/full-memory.test.ts' },
  },
  'served-hello-with-business-only': {
    rule: 'So a client sends a hello even if it has no locks in that partition any more',
    without:
      'A client gives up its only lock while it has no connection, and the lock stays taken forever.',
    file: 'src/lock-server/client/partition-client.ts',
    find: `this.#cancelReleaseTimeout = undefined;
    this.#sendHello(connection);`,
    replace: `
      this.#cancelReleaseTimeout = undefined;
      if ([...this.#inState('waits', 'granted', 'holds')].length > 0) this.#sendHello(connection);
    `,
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-repeats-no-grant': {
    rule: 'It repeats a grant for which the client still waits',
    without:
      'A connection breaks while a grant is in flight, and the client waits forever for a lock that it holds.',
    file: 'src/lock-server/server/partition.ts',
    find: 'this.#sendGrant(known);',
    replace: ';',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-counts-parts-of-a-hello': {
    rule: 'which count when the last one has been read',
    without:
      'A client with many locks reconnects, and each chunk of its hello frees the locks in the other chunks.',
    file: 'src/lock-server/server/served-partitions.ts',
    find: 'if (!isLast) {',
    replace: 'if (false) {',
    shownBy: { test: 'test/standalone/lock-server/clients.test.ts' },
  },
  'served-by-any-server': {
    rule: 'It extends no others',
    without:
      'A client is cut off from the owner of its lock, and relies on the lock because another server responds.',
    file: 'src/lock-server/client/service.ts',
    find: 'if (partitionClient?.connection === connection) partitionClient.confirmed(sentAt, epoch);',
    replace: 'for (const each of this.#partitions) each.confirmed(sentAt, epoch);',
    also: [
      {
        file: 'src/lock-server/client/partition-client.ts',
        find: 'epoch !== this.#epoch || !this.#isHelloAcked',
        replace: '!this.#isHelloAcked',
      },
    ],
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'served-by-the-last-owner': {
    rule: 'A client ignores grants and losses that come on another connection',
    without:
      'A server grants a lock and then loses its partition. The grant arrives late, when another client holds the lock.',
    file: 'src/lock-server/client/service.ts',
    find: 'if (partitionClient?.connection === connection) partitionClient.handleMessage(message);',
    replace: 'partitionClient?.handleMessage(message);',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'served-grant-without-validity': {
    rule: 'the client first waits for the response to a heartbeat',
    without: 'A paused process reads an old grant of a lock that another client holds now.',
    file: 'src/lock-server/client/partition-client.ts',
    find: `if (this.clock.now() < this.validity.validUntil) {
      this.#deliverGrant(attempt);
    }`,
    replace: `
      if (true) {
        this.#deliverGrant(attempt);
      }
    `,
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'served-hold-comes-back': {
    rule: 'A hold that has expired stays lost',
    without: 'A program is notified that it lost a lock, but holds it again after a reconnect.',
    file: 'src/lock-server/client/partition-client.ts',
    find: `for (const attempt of this.#inState('holds')) {
      this.#hasHoldExpired = true;
      this.#abortHold(attempt, 'no lock server has confirmed in time that the lock is still held');
    }`,
    replace: '',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'served-lost-hold-freed-at-once': {
    rule: 'The client frees it only after a **grace period**',
    without: 'Another process gets the lock while the work under the lost hold is still stopping.',
    file: 'src/lock-server/client/partition-client.ts',
    find: 'if (hold) this.#gracePeriods.start(',
    replace: 'if (!hold) this.#gracePeriods.start(',
    shownBy: { test: 'test/standalone/lock-server/grace-period.test.ts' },
  },
  'served-hello-during-grace-period': {
    rule: 'it postpones its hello for that partition',
    without: 'The client reconnects, and its hello frees a lock whose work is still stopping.',
    file: 'src/lock-server/client/partition-client.ts',
    find: 'if (this.#hasStopping) {',
    replace: 'if (false) {',
    shownBy: { test: 'test/standalone/lock-server/grace-period.test.ts' },
  },
  'served-goodbye-during-grace-period': {
    rule: 'After the loss of its session it postpones its goodbye',
    without:
      'The Pod is deleted by force, and others get its locks while its work is still stopping.',
    file: 'src/lock-server/client/service.ts',
    find: 'await Promise.all(gracePeriods);',
    replace: '',
    shownBy: { test: 'test/standalone/lock-server/grace-period.test.ts' },
  },
  'served-revocation-ends-earlier-grace-periods': {
    rule: "Holds of the client's earlier sessions keep theirs",
    without: 'Revoking a session frees a lock of the session before, whose work is still stopping.',
    file: 'src/lock-server/client/partition-client.ts',
    find: 'ofSession.has(hold.entry) &&',
    replace: '',
    shownBy: { test: 'test/standalone/lock-server/grace-period.test.ts' },
  },
  'served-goodbye-too-early': {
    rule: 'a goodbye, which the client sends when it has dropped everything',
    without: 'A client closes, and others get its locks while its work continues.',
    file: 'src/lock-server/client/service.ts',
    find: 'this.#isClosed = true;',
    replace: `
      this.#isClosed = true;
      for (const connection of this.#connections.values()) connection.send(['bye']);
    `,
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-takes-closed-for-dead': {
    rule: 'a closed connection prove nothing',
    without: 'A connection breaks, and others get the locks of a client that lives.',
    file: 'src/lock-server/server/partition-host.ts',
    find: 'client.connection = undefined;',
    replace: 'this.#forget(client);',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
  'server-gives-new-tickets': {
    rule: 'It keeps the ticket whoever owns the partition',
    without: 'After a handover waiters queue in the order in which they find the next owner.',
    file: 'src/lock-server/server/partition.ts',
    find: 'epoch === 0 || epoch > this.epoch',
    replace: 'true',
    shownBy: { test: 'test/standalone/lock-server/faults.test.ts' },
  },
};
