module leasehold.dev/test/cluster/node/pause

go 1.27
