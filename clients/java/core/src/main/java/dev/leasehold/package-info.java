/**
 * Distributed locks, leader election and scheduled jobs on Kubernetes Leases, through
 * {@code leasehold sidecar}. Start with {@link dev.leasehold.LeaseholdClient}, or with
 * {@link dev.leasehold.FakeLeasehold} in unit tests.
 *
 * <p>All classes are thread-safe and work on virtual threads. Arguments must not be null. An
 * invalid argument causes an {@link java.lang.IllegalArgumentException}, and every other failure a
 * {@link dev.leasehold.LeaseholdException}.
 */
package dev.leasehold;
