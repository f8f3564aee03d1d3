module app {
    requires dev.leasehold;
}
