version: 2

updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    # The platform packages of a release can appear days after it, and `npm ci` needs all of them.
    cooldown:
      default-days: 7
    versioning-strategy: increase
    groups:
      # xcron imports @smithy/core at the version that the SDK installs.
      aws:
        patterns: ["@aws-sdk/*", "@smithy/*"]
      # Update .node-version in the same pull request.
      node:
        patterns: ["node-*"]
      development:
        dependency-type: development
        update-types: [minor, patch]
    ignore:
      - dependency-name: "node-*"
        update-types: ["version-update:semver-major"]
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
