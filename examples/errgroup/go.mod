module example.com/outbox

go 1.27

require (
	golang.org/x/sync v0.25.0
	leasehold.dev/leasehold v0.0.0
)

replace leasehold.dev/leasehold => ../../clients/go
