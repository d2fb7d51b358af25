version: 2
updates:
  - package-ecosystem: gomod
    directory: /
    schedule:
      interval: weekly
    groups:
      # These modules share a metrics library, and only build in matching versions.
      hashicorp:
        patterns: ["github.com/hashicorp/*"]
      other:
        patterns: ["*"]
    # The next minor versions do not build with raft-boltdb; see CONTRIBUTING.md.
    ignore:
      - dependency-name: github.com/hashicorp/raft
        update-types: ["version-update:semver-minor"]
      - dependency-name: github.com/hashicorp/memberlist
        update-types: ["version-update:semver-minor"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
