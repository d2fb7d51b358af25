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
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
