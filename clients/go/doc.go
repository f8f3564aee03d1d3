// Package leasehold provides distributed locks, leader election and scheduled
// jobs on Kubernetes Leases. It is a client of `leasehold sidecar`, which runs
// next to your program, and it needs no access to Kubernetes itself.
//
// Create one [Client] with [New], and pass it to the code that needs it. In unit
// tests, use the client of package leaseholdtest instead.
//
// A lock can be lost, for example when the sidecar crashes. Do the protected work
// with the context of the [Hold], which is cancelled before another process can
// get the lock.
package leasehold
