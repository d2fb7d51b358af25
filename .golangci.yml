version: "2"

run:
  build-tags: [system, kubernetes]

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
    revive:
      enable-default-rules: true
      rules:
        # Parameter names document the signature of a callback, even if unused.
        - name: unused-parameter
          disabled: true
        # Loops that drain a channel or poll a condition have no body.
        - name: empty-block
          disabled: true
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
      # Tests start fakes whose errors do not matter, and helpers keep parameters that today's
      # callers happen to agree on.
      - path: _test\.go
        linters: [errcheck, unparam]

formatters:
  enable:
    - gofumpt
  settings:
    gofumpt:
      module-path: tocsin

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
