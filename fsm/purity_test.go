package fsm_test

import (
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Applying the log must give the same result on every node and in every release (I5). So the state
// machine uses no clock, randomness or environment, and no library whose behavior may change.
func TestPurity(t *testing.T) {
	banned := []string{
		"time", "math/rand", "math/rand/v2", "crypto/rand", "os", "net", "regexp", "text/template", "runtime",
		"encoding/json", "encoding/gob", "gopkg.in/yaml.v3", "github.com/google/uuid", "hash/maphash", "unique",
	}
	// These files define types of the API that contain times. No command contains those types.
	allowed := map[string]string{
		"model/backup.go": "time", "model/error.go": "time", "model/join_policy.go": "time", "model/quorum.go": "time", "model/time.go": "time",
	}
	files := 0
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		// These packages only propose commands; they do not apply them.
		if strings.HasPrefix(path, "backup/") || strings.HasPrefix(path, "fsmtest/") {
			return nil
		}
		files++
		f, err := parser.ParseFile(gotoken.NewFileSet(), path, nil, 0)
		if err != nil {
			return err
		}
		for _, i := range f.Imports {
			name, err := strconv.Unquote(i.Path.Value)
			if err != nil {
				return err
			}
			if slices.Contains(banned, name) && allowed[path] != name {
				t.Errorf("%s imports %s", path, name)
			}
		}
		ast.Inspect(f, func(n ast.Node) bool {
			if g, ok := n.(*ast.GoStmt); ok {
				t.Errorf("%s starts a goroutine at byte %d", path, g.Pos())
			}
			if s, ok := n.(*ast.SelectorExpr); ok && allowed[path] != "" && s.Sel.Name == "Now" {
				t.Errorf("%s reads the clock", path)
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if files < 20 {
		t.Errorf("only %d files were checked", files)
	}
}
