package install

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// resolveTimeout limits the total time spent resolving peer names.
const resolveTimeout = 5 * time.Second

// Firewall identifies a firewall manager.
type Firewall string

// Supported firewall managers.
const (
	NoFirewall Firewall = ""
	UFW        Firewall = "ufw"
	Firewalld  Firewall = "firewalld"
)

// Facts describes a machine before any step has run.
type Facts struct {
	Layout Layout
	// Env is the content of EnvFile, or the default content if the file does not exist.
	Env string
	// DefaultConfig is set if ConfigFile is missing or is the default, which notifies no one.
	DefaultConfig bool
	// HasData is set if DataDir holds a node's data. Files left by Alertmanager do not count.
	HasData bool
	// HasSystemd is set if systemd is running, so the service can be started.
	HasSystemd bool
	Firewall   Firewall
	// Addresses holds the machine's own IP addresses.
	Addresses []netip.Addr
	// Resolved maps peer host names to their addresses. It omits names that did not resolve.
	Resolved map[string][]netip.Addr
}

// Inspect gathers the facts about m. executable is the path of the running binary.
func Inspect(ctx context.Context, m *Machine, o *Options, executable string) (Facts, error) {
	f := Facts{Layout: LocalLayout(), Env: envText}
	if _, err := os.Stat(m.hostPath("/etc/passwd")); m.Root != "" && errors.Is(err, fs.ErrNotExist) {
		return f, fmt.Errorf("--root: %s has no /etc/passwd\nHint: pass the root directory of an unpacked system image", m.Root)
	}
	if _, err := os.Stat(m.hostPath(PackageLayout().UnitPath())); err == nil {
		f.Layout = PackageLayout()
		if executable != m.hostPath(f.Layout.Binary) {
			return f, errors.New("a Tocsin package is installed on this machine\nHint: upgrade the package, and use " + f.Layout.Binary)
		}
	}
	text, err := os.ReadFile(m.hostPath(EnvFile))
	switch {
	case err == nil:
		f.Env = string(text)
	case !errors.Is(err, fs.ErrNotExist):
		return f, err
	}
	config, err := os.ReadFile(m.hostPath(ConfigFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	f.DefaultConfig = err != nil || string(config) == configText
	entries, err := os.ReadDir(m.hostPath(DataDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	f.HasData = slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "silences" && e.Name() != "nflog" })
	if m.Root != "" {
		return f, nil // the remaining facts would describe the host, not the image
	}
	_, err = os.Stat("/run/systemd/system")
	f.HasSystemd = err == nil
	f.Firewall = detectFirewall(ctx, m)
	f.Addresses = localAddresses()
	f.Resolved = resolveHosts(ctx, append(hostsOf(o.Peers), hostsOf(peersOf(clusterFlags(f.Env)))...))
	return f, nil
}

func detectFirewall(ctx context.Context, m *Machine) Firewall {
	if out, err := m.run(ctx, "ufw", "status"); err == nil && strings.Contains(out, "Status: active") {
		return UFW
	}
	if out, err := m.run(ctx, "firewall-cmd", "--state"); err == nil && strings.Contains(out, "running") {
		return Firewalld
	}
	return NoFirewall
}

func localAddresses() []netip.Addr {
	interfaces, err := net.InterfaceAddrs()
	if err != nil {
		return nil // no peer will be recognized as this machine
	}
	var out []netip.Addr
	for _, a := range interfaces {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			out = append(out, p.Addr().Unmap())
		}
	}
	return out
}

// hostsOf returns the host part of each host:port address.
func hostsOf(addresses []string) []string {
	var out []string
	for _, a := range addresses {
		if host, _, err := net.SplitHostPort(a); err == nil {
			out = append(out, host)
		}
	}
	return out
}

func resolveHosts(ctx context.Context, names []string) map[string][]netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	out := map[string][]netip.Addr{}
	for _, name := range names {
		if _, known := out[name]; known {
			continue
		}
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
		if err != nil {
			continue // the plan reports unresolved names
		}
		for _, ip := range ips {
			out[name] = append(out[name], ip.Unmap())
		}
	}
	return out
}

// Machine is the target of an installation: this machine, or the root directory of an image. It is
// not safe for concurrent use.
type Machine struct {
	// Root is the image's root directory, or empty for this machine.
	Root string
	// Exec, if not nil, replaces the execution of external commands. Tests use it.
	Exec func(ctx context.Context, name string, args ...string) (string, error)

	// changed holds the paths that this run has written or, in a dry run, would write.
	changed map[string]bool
	// afterRollback holds functions to call once all steps have been rolled back.
	afterRollback []func(context.Context) error
}

// errNoAccount means that a user or group does not exist.
var errNoAccount = errors.New("no such user or group")

// hostPath converts a path on the machine to a path for this process.
func (m *Machine) hostPath(path string) string { return filepath.Join(m.Root, path) }

// canChown reports whether this process may change the owner of files.
func (m *Machine) canChown() bool { return os.Geteuid() == 0 }

func (m *Machine) markChanged(path string) {
	if m.changed == nil {
		m.changed = map[string]bool{}
	}
	m.changed[path] = true
}

// run runs a command and returns its combined output, which an error also includes.
func (m *Machine) run(ctx context.Context, name string, args ...string) (string, error) {
	if m.Exec != nil {
		return m.Exec(ctx, name, args...)
	}
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return string(out), err
}

// hasCommand reports whether name is in PATH.
func (m *Machine) hasCommand(ctx context.Context, name string) bool {
	_, err := m.run(ctx, "sh", "-c", "command -v "+name)
	return err == nil
}

// lookupIDs returns the IDs of a user and a group, where an empty name means root. The error wraps
// errNoAccount if either does not exist.
func (m *Machine) lookupIDs(owner, group string) (uid, gid int, err error) {
	if uid, err = m.lookupID("/etc/passwd", owner); err != nil {
		return 0, 0, err
	}
	gid, err = m.lookupID("/etc/group", group)
	return uid, gid, err
}

// lookupID returns the ID of name in file, which is /etc/passwd or /etc/group.
func (m *Machine) lookupID(file, name string) (int, error) {
	if name == "" {
		return 0, nil
	}
	text, err := os.ReadFile(m.hostPath(file))
	if err != nil {
		return 0, err
	}
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		if f := strings.Split(lines.Text(), ":"); len(f) > 2 && f[0] == name {
			return strconv.Atoi(f[2])
		}
	}
	return 0, fmt.Errorf("%w: %s in %s", errNoAccount, name, file)
}

// Names and paths that are the same in every layout.
const (
	// Account is the name of the user and group that the service runs as.
	Account    = "tocsin"
	UnitName   = "tocsin.service"
	ConfigDir  = "/etc/tocsin"
	DataDir    = "/var/lib/tocsin"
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
	Binary   string
	unitDir  string
	share    string // prefix for man pages and shell completion
	sysusers string
	// Packaged is set if a package owns the files, so that install and uninstall skip them.
	Packaged bool
}

// LocalLayout returns the layout of a manual installation, under /usr/local.
func LocalLayout() Layout {
	return Layout{
		Binary:   "/usr/local/bin/tocsin",
		unitDir:  "/etc/systemd/system",
		share:    "/usr/local/share",
		sysusers: "/usr/local/lib/sysusers.d",
	}
}

// PackageLayout returns the layout of the Debian and RHEL packages.
func PackageLayout() Layout {
	return Layout{
		Binary:   "/usr/bin/tocsin",
		unitDir:  "/usr/lib/systemd/system",
		share:    "/usr/share",
		sysusers: "/usr/lib/sysusers.d",
		Packaged: true,
	}
}

// UnitPath returns the path of the systemd unit file.
func (l Layout) UnitPath() string { return path.Join(l.unitDir, UnitName) }

// SysusersPath returns the path of the sysusers.d file that declares the account.
func (l Layout) SysusersPath() string { return path.Join(l.sysusers, "tocsin.conf") }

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
	ManPage        DocKind = "manual page"
	BashCompletion DocKind = "bash completion"
	ZshCompletion  DocKind = "zsh completion"
	FishCompletion DocKind = "fish completion"
)

func (l Layout) docDir(k DocKind) string {
	return path.Join(l.share, map[DocKind]string{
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
	// doc is set for man pages and completion scripts.
	doc bool
	// Preserve is set if the file belongs to the operator or the node once it exists. It is never
	// overwritten, and survives an uninstall.
	Preserve bool
}

// IsDir reports whether f is a directory.
func (f File) IsDir() bool { return f.Mode.IsDir() }

// Files returns all files and directories of an installation, each directory before its contents.
// binary is the content of the executable.
//
// The list has no tocsin.yml, because an empty one would remove the cluster's tocsin.yml at the
// next `config apply` on this machine.
func Files(l Layout, binary []byte, docs []Doc) []File {
	files := []File{
		{Path: ConfigDir, Description: "configuration directory", Mode: fs.ModeDir | 0o750, Group: Account, Preserve: true},
		{Path: DataDir, Description: "data directory", Mode: fs.ModeDir | 0o700, Owner: Account, Group: Account, Preserve: true},
		{Path: ConfigFile, Description: "initial configuration", Mode: 0o640, Group: Account, Text: []byte(configText), Preserve: true},
		{Path: EnvFile, Description: "flags", Mode: 0o640, Group: Account, Text: []byte(envText), Preserve: true},
		{Path: l.Binary, Description: "binary", Mode: 0o755, Text: binary},
		{Path: l.UnitPath(), Description: "unit file", Mode: 0o644, Text: []byte(strings.ReplaceAll(unitText, "@BINARY@", l.Binary))},
		{Path: l.SysusersPath(), Description: "sysusers file", Mode: 0o644, Text: []byte(sysusersText)},
	}
	for _, d := range docs {
		files = append(files, File{Path: path.Join(l.docDir(d.Kind), d.Name), Description: string(d.Kind), Mode: 0o644, Text: d.Text, doc: true})
	}
	own := len(files) - len(docs)
	slices.SortFunc(files[own:], func(a, b File) int { return cmp.Compare(a.Path, b.Path) })
	return files
}

// Sysusers returns the sysusers.d declaration of the account.
func Sysusers() string { return sysusersText }
