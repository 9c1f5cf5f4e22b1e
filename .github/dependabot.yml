version: 2
updates:
  # Other lock files keep old releases on purpose, or the versions that a benchmark measured.
  - package-ecosystem: npm
    directories:
      - /
      - /site
      - /test/libraries
      - /test/database/drivers/internals
    schedule:
      interval: weekly
    # A raised range would drop support for the releases in test/lowest.
    versioning-strategy: increase-if-necessary
    groups:
      compatible:
        update-types: [minor, patch]
    # The tests need the older major versions of these.
    ignore:
      - dependency-name: '@types/node'
        update-types: ['version-update:semver-major']
      - dependency-name: postgres
        update-types: ['version-update:semver-major']
      - dependency-name: prisma
        update-types: ['version-update:semver-major']
      - dependency-name: '@prisma/*'
        update-types: ['version-update:semver-major']

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
