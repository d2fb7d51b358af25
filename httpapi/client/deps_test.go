package client_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// allowedDeps lists the packages outside the standard library that importing the client may pull
// in. It keeps out the server's dependencies, such as Echo, Raft, bbolt and the notifiers.
var allowedDeps = []string{
	"tocsin/httpapi/client",
	"tocsin/httpapi/apitypes",
	"tocsin/httpapi/doctor",
	"tocsin/dispatcher/notify/response",
	"tocsin/dispatcher/service/why/timeline",
	"tocsin/dispatcher/text/wording",
	"tocsin/fsm/model",
	"tocsin/fsm/wire",
	"github.com/fxamacker/cbor/v2",
	"github.com/go-json-experiment/json",
	"github.com/go-json-experiment/json/internal",
	"github.com/go-json-experiment/json/internal/jsonflags",
	"github.com/go-json-experiment/json/internal/jsonopts",
	"github.com/go-json-experiment/json/internal/jsonwire",
	"github.com/go-json-experiment/json/jsontext",
	"github.com/go-json-experiment/json/v1",
	"github.com/x448/float16",
}

func TestDependencies(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", ".")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, &stderr)
	}
	deps := strings.Fields(string(out))
	if !slices.Contains(deps, "tocsin/httpapi/apitypes") {
		t.Fatalf("go list returned an incomplete list: %q", deps)
	}
	for _, dep := range deps {
		if !slices.Contains(allowedDeps, dep) {
			t.Errorf("the client depends on %s", dep)
		}
	}
}
