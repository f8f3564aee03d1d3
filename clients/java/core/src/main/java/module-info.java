/** Locks, leader election and scheduled jobs through the leasehold sidecar. */
module dev.leasehold {
    requires java.net.http;

    exports dev.leasehold;
}
