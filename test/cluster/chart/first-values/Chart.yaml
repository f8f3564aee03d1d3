# Only the values of the first chart (commit ecec1ab). `--reuse-values` keeps them in a release for ever.
apiVersion: v2
name: leasehold
version: 0.1.0
