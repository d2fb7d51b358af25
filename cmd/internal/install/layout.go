package install

import (
	"cmp"
	_ "embed" // for go:embed
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Names and paths that are the same in every layout.
const (
	// Account is the name of the user and group that the service runs as.
	Account    = "tocsin"
	UnitName   = "tocsin.service"
	ConfigDir  = "/etc/tocsin"
	DataDir    = "/var/lib/tocsin"
	RuntimeDir = "/run/tocsin"
	ConfigFile = ConfigDir + "/alertmanager.yml"
	EnvFile    = ConfigDir + "/tocsin.env"
	TokenFile  = ConfigDir + "/join-token"
)

// Contents of the installed files. In unitText, @BINARY@ stands for the binary's path.
var (
	//go:embed payload/tocsin.service
	unitText string
	//go:embed payload/sysusers.conf
	sysusersText string
	//go:embed payload/tocsin.env
	envText string
	//go:embed payload/alertmanager.yml
	configText string
)

// Layout specifies where the binary and its supporting files are installed.
type Layout struct {
	Binary      string
	unitDir     string
	shareDir    string // prefix for man pages and shell completion
	sysusersDir string
	// Packaged is set if a Debian or RHEL package owns the files. Install and uninstall then leave
	// those files alone.
	Packaged bool
}

// LocalLayout returns the layout of a manual installation, under /usr/local.
func LocalLayout() Layout {
	return Layout{
		Binary:      "/usr/local/bin/tocsin",
		unitDir:     UnitDir,
		shareDir:    "/usr/local/share",
		sysusersDir: "/usr/local/lib/sysusers.d",
	}
}

// PackageLayout returns the layout of the Debian and RHEL packages.
func PackageLayout() Layout {
	return Layout{
		Binary:      "/usr/bin/tocsin",
		unitDir:     "/usr/lib/systemd/system",
		shareDir:    "/usr/share",
		sysusersDir: "/usr/lib/sysusers.d",
		Packaged:    true,
	}
}

// UnitPath returns the path of the systemd unit file.
func (l Layout) UnitPath() string { return path.Join(l.unitDir, UnitName) }

// sysusersPath returns the path of the sysusers.d file that declares the account.
func (l Layout) sysusersPath() string { return path.Join(l.sysusersDir, "tocsin.conf") }

// Doc is a man page or a shell completion script.
type Doc struct {
	Kind DocKind
	// Name is the file's base name.
	Name string
	Text []byte
}

// DocKind determines the directory of a Doc.
type DocKind string

// The kinds of Doc.
const (
	ManPage        DocKind = "man page"
	BashCompletion DocKind = "bash completion"
	ZshCompletion  DocKind = "zsh completion"
	FishCompletion DocKind = "fish completion"
)

func (l Layout) docDir(k DocKind) string {
	return path.Join(l.shareDir, map[DocKind]string{
		ManPage:        "man/man1",
		BashCompletion: "bash-completion/completions",
		ZshCompletion:  "zsh/site-functions",
		FishCompletion: "fish/vendor_completions.d",
	}[k])
}

// File describes the desired state of a file or directory.
type File struct {
	Path string
	// Description names the file in output, such as "unit file".
	Description string
	// Mode includes fs.ModeDir for a directory.
	Mode fs.FileMode
	// Owner and Group are names. Empty means root.
	Owner, Group string
	Text         []byte
	// isDoc is set for man pages and completion scripts.
	isDoc bool
	// Preserve is set for files that the operator or the node maintains after they are created.
	// Such a file is never overwritten, and survives an uninstall.
	Preserve bool
}

// IsDir reports whether f is a directory.
func (f File) IsDir() bool { return f.Mode.IsDir() }

// modeBits selects the bits of a file's mode that an installation sets.
const modeBits = fs.ModePerm | fs.ModeSetgid

// UnixMode returns the mode of f as the number that chmod takes, such as 0o2750.
func (f File) UnixMode() uint32 {
	mode := uint32(f.Mode.Perm())
	if f.Mode&fs.ModeSetgid != 0 {
		mode |= 0o2000
	}
	return mode
}

// Files returns all files and directories of an installation. Each directory precedes its contents.
// The binary argument is the content of the executable.
func Files(l Layout, binary []byte, docs []Doc) []File {
	env := envFile(envText)
	env.Preserve = true
	files := []File{
		// With the setgid bit, a file that root copies here gets the group that the service can read.
		{Path: ConfigDir, Description: "configuration directory", Mode: fs.ModeDir | fs.ModeSetgid | 0o750, Group: Account, Preserve: true},
		{Path: DataDir, Description: "data directory", Mode: fs.ModeDir | 0o700, Owner: Account, Group: Account, Preserve: true},
		{Path: ConfigFile, Description: "initial configuration", Mode: 0o640, Group: Account, Text: []byte(configText), Preserve: true},
		env,
		{Path: l.Binary, Description: "binary", Mode: 0o755, Text: binary},
		{Path: l.UnitPath(), Description: "unit file", Mode: 0o644, Text: []byte(strings.ReplaceAll(unitText, "@BINARY@", l.Binary))},
		{Path: l.sysusersPath(), Description: "sysusers file", Mode: 0o644, Text: []byte(sysusersText)},
	}
	for _, d := range docs {
		files = append(files, File{
			Path:        path.Join(l.docDir(d.Kind), d.Name),
			Description: string(d.Kind),
			Mode:        0o644,
			Text:        d.Text,
			isDoc:       true,
		})
	}
	firstDoc := len(files) - len(docs)
	slices.SortFunc(files[firstDoc:], func(a, b File) int { return cmp.Compare(a.Path, b.Path) })
	return files
}

// Sysusers returns the sysusers.d declaration of the account.
func Sysusers() string { return sysusersText }
