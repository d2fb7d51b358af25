# Each tool is installed on first use, in a directory named after its package and version. This
# keeps the tools' dependencies out of go.mod.
TOOLS       := bin/tools
ACTIONLINT  := $(TOOLS)/github.com/rhysd/actionlint/cmd/actionlint@v1.7.12/actionlint
DEADCODE    := $(TOOLS)/golang.org/x/tools/cmd/deadcode@v0.52.0/deadcode
GOLANGCI    := $(TOOLS)/github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0/golangci-lint
GOVULNCHECK := $(TOOLS)/golang.org/x/vuln/cmd/govulncheck@v1.10.0/govulncheck

$(TOOLS)/%:
	GOBIN=$(abspath $(@D)) go install $(patsubst $(TOOLS)/%,%,$(@D))
