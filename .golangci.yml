version: "2"

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    - errname
    - errorlint
    - misspell
    - revive
    - sloglint
    - unparam
  settings:
    sloglint:
      static-msg: true
      msg-style: capitalized
      key-naming-case: snake
    staticcheck:
      # The QF checks are editor refactorings, not findings.
      checks: [all, -QF*]
  exclusions:
    presets:
      - std-error-handling
    rules:
      # Test helpers keep parameters that today's callers happen to agree on.
      - path: _test\.go
        linters: [unparam]

formatters:
  enable:
    - gofumpt
  settings:
    gofumpt:
      module-path: tocsin

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
