version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    groups:
      minor: { update-types: [minor, patch] }
    ignore:
      # Not every version has binaries for all platforms: update it by hand.
      - dependency-name: node
      # Later versions reject patterns that released programs may use.
      - dependency-name: croner
      # typescript-eslint and the scripts that write the reference need the compiler API of version 6.
      - dependency-name: typescript
        update-types: [version-update:semver-major]
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
  - package-ecosystem: maven
    directory: /clients/java
    schedule: { interval: monthly }
  - package-ecosystem: pip
    directory: /harness/clients/python
    schedule: { interval: monthly }
