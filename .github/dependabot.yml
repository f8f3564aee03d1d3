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
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
  - package-ecosystem: maven
    directory: /clients/java
    schedule: { interval: monthly }
  - package-ecosystem: pip
    directory: /harness/clients/python
    schedule: { interval: monthly }
