package formats_test

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestDeclarations compares the declarations of today's formats with those of the last release.
// Every difference must be listed in unreleased.txt. Unlike the sample files, this also covers
// unexported types, such as the messages between nodes.
func TestDeclarations(t *testing.T) {
	explainFailure(t)
	versions := releases(t)
	last := versions[len(versions)-1]
	changes := diff(readLines(t, filepath.Join(releasesDir, last), "declarations.txt"), declarations(t))
	listed := slices.DeleteFunc(readLines(t, releasesDir, "unreleased.txt"), func(line string) bool {
		return line == "" || line[0] == '#'
	})
	if lines := missing("", changes, listed); len(lines) > 0 {
		t.Errorf("these declarations have changed since %s; once they have an upgrade path, list them in testdata/formats/unreleased.txt:\n%s",
			last, strings.Join(lines, "\n"))
	}
	if lines := missing("", listed, changes); len(lines) > 0 {
		t.Errorf("these lines are not changes since %s; remove them from testdata/formats/unreleased.txt:\n%s", last, strings.Join(lines, "\n"))
	}
}

// sourceDirs holds the directories that declare formats, and the struct tag that marks a type in
// them as part of a format. Subdirectories are included. A CBOR tag always counts.
var sourceDirs = map[string]string{
	"cluster": "json:", "fsm": "cbor:", "store": "cbor:", "dispatcher": "cbor:", "httpapi/access": "cbor:",
}

// notFormats holds the types with such a tag that are only the output of commands.
var notFormats = []string{"recovery.Member", "recovery.NodeState", "recovery.Result"}

// otherNames holds the types and constants that are part of a format, but have no such tag. A
// name may be a pattern.
var otherNames = strings.Fields(`
	access.Token access.session amimport.receipt amimport.trial backup.Fork backup.FormerNode backup.Manifest
	model.BackupSchedule model.JoinPolicy store.bucket transport.Code transport.Route

	alert.wireVersion backup.formatVersion command.Version exchange.wireVersion
	store.Schema store.localSchema store.snapshotFormat
	transport.ProtocolEnroll transport.ProtocolExchange transport.ProtocolRPC transport.ProtocolRaft

	backup.forkRecord backup.formerNodesRecord enroll.recordJoin enroll.recordKeys enroll.recordRemoved
	model.AccessPolicyRecord model.ShadowNote model.ShadowRecord snapshot.scheduleRecord
	model.FingerprintSecretRecord model.LinkSecretRecord model.SignOutsRecord

	model.*Datum escalation.*Datum notify.*Datum jira.*Datum

	datadir.CredentialsFile datadir.IdentityFile datadir.LocalFile datadir.RaftDir datadir.StateFile

	command.MaxAlerts command.MaxBytes command.MaxCommands command.MaxConfigBytes command.MaxGCDeliveries
	command.MaxKeyBytes command.MaxNameBytes command.MaxSilenceBytes fsm.MaxConfigVersions fsm.maxEndedBytes fsm.maxRepeatSearch model.maxRetryGap
	ledger.sameResendWindow
	model.MaxExpiredClaims model.MaxRecordBytes model.MaxRecords model.MaxSpent
`)

// source holds the parsed declarations. All keys have the form package.Name.
type source struct {
	types map[string]ast.Expr
	// constants holds each constant's line under its own name, and under the name of its type.
	constants map[string][]string
	visited   map[string]bool
	lines     []string
}

// declarations returns one line for each field and constant of the formats, sorted.
func declarations(t *testing.T) []string {
	t.Helper()
	s := &source{types: make(map[string]ast.Expr), constants: make(map[string][]string), visited: make(map[string]bool)}
	var tagged []string
	for _, top := range slices.Sorted(maps.Keys(sourceDirs)) {
		check(t, filepath.WalkDir(filepath.Join(root, top), func(dir string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() {
				tagged = append(tagged, s.parse(t, dir, sourceDirs[top])...)
			}
			return err
		}))
	}
	declared := slices.AppendSeq(slices.Collect(maps.Keys(s.types)), maps.Keys(s.constants))
	for _, pattern := range missing("", append(tagged, otherNames...), notFormats) {
		found := false
		for _, name := range declared {
			if ok, _ := filepath.Match(pattern, name); ok {
				s.visit(name)
				found = true
			}
		}
		if !found {
			t.Errorf("%s is no longer declared", pattern)
		}
	}
	slices.Sort(s.lines)
	return slices.Compact(s.lines)
}

// parse reads the package in dir, and returns its types that have a CBOR tag or the given one.
func (s *source) parse(t *testing.T, dir, tag string) (tagged []string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	check(t, err)
	fset, pkg := token.NewFileSet(), filepath.Base(dir)
	var files []*ast.File
	expressions := make(map[string]string) // the source text of the values
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		check(t, err)
		files = append(files, file)
		for n := range ast.Preorder(file) {
			if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
				expressions[spec.Names[0].Name] = types.ExprString(spec.Values[0])
			}
			if spec, ok := n.(*ast.TypeSpec); ok {
				s.types[pkg+"."+spec.Name.Name] = spec.Type
				if hasTag(spec.Type, "cbor:") || hasTag(spec.Type, tag) {
					tagged = append(tagged, pkg+"."+spec.Name.Name)
				}
			}
		}
	}
	// Few constants need an import, so the errors about missing packages do not matter.
	config := types.Config{IgnoreFuncBodies: true, Error: func(error) {}}
	checked, _ := config.Check(pkg, fset, files, nil)
	for _, name := range checked.Scope().Names() {
		if c, ok := checked.Scope().Lookup(name).(*types.Const); ok {
			value := c.Val().ExactString()
			if c.Val().Kind() == constant.Unknown {
				value = expressions[name]
			}
			line := fmt.Sprintf("%s.%s = %s", pkg, name, value)
			for _, key := range []string{pkg + "." + name, c.Type().String()} {
				s.constants[key] = append(s.constants[key], line)
			}
		}
	}
	return tagged
}

func hasTag(typ ast.Expr, tag string) bool {
	st, ok := typ.(*ast.StructType)
	return ok && slices.ContainsFunc(st.Fields.List, func(f *ast.Field) bool {
		return f.Tag != nil && strings.Contains(f.Tag.Value, tag)
	})
}

// visit adds the lines of a type or constant, and those of the types that it contains.
func (s *source) visit(name string) {
	if s.visited[name] {
		return
	}
	s.visited[name] = true
	s.lines = append(s.lines, s.constants[name]...)
	switch typ := s.types[name].(type) {
	case nil:
	case *ast.StructType:
		for _, f := range typ.Fields.List {
			tag := ""
			if f.Tag != nil {
				tag = " " + strings.Trim(f.Tag.Value, "`")
			}
			if tag == ` json:"-"` || tag == ` cbor:"-"` {
				continue
			}
			if len(f.Names) == 0 {
				s.addLine(name+" embeds", f.Type, tag)
			}
			for _, field := range f.Names {
				if field.IsExported() {
					s.addLine(name+"."+frozenName(name, field.Name), f.Type, tag)
				}
			}
		}
	default:
		s.addLine(name, typ, "")
	}
}

// addLine adds a line about typ, and visits the types that typ names. The label starts with the
// package in which typ appears.
func (s *source) addLine(label string, typ ast.Expr, tag string) {
	s.lines = append(s.lines, label+" "+types.ExprString(typ)+tag)
	pkg, _, _ := strings.Cut(label, ".")
	ast.Inspect(typ, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			s.visit(types.ExprString(n))
			return false
		case *ast.Ident:
			s.visit(pkg + "." + n.Name)
		}
		return true
	})
}
