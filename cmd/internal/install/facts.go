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

// resolveTime bounds looking up the peers' names, all together.
const resolveTime = 5 * time.Second

// Firewall is the program that decides what comes in.
type Firewall string

// The firewalls that are known.
const (
	NoFirewall Firewall = ""
	UFW        Firewall = "ufw"
	Firewalld  Firewall = "firewalld"
)

// Facts are what a machine is like before anything is done.
type Facts struct {
	Layout Layout
	// Env is the text of the file of flags; ours if there is none.
	Env string
	// Mute: the first configuration is ours, which notifies no one.
	Mute bool
	// Data: the data folder holds a node's data. What an Alertmanager left is for the first start.
	Data bool
	// Live: systemd runs here, so the service can be started.
	Live     bool
	Firewall Firewall
	// Addresses are this machine's; Resolved are those of the peers by their
	// host. A name that is not known is missing.
	Addresses []netip.Addr
	Resolved  map[string][]netip.Addr
}

// Look finds the facts. Program is the path of the running binary.
func Look(ctx context.Context, m *Machine, o *Options, program string) (Facts, error) {
	f := Facts{Layout: Local(), Env: envText}
	if _, err := os.Stat(m.at("/etc/passwd")); m.Root != "" && errors.Is(err, fs.ErrNotExist) {
		return f, fmt.Errorf("--root: %s holds no system, there is no /etc/passwd in it: give the folder of an image that a system is unpacked in", m.Root)
	}
	if _, err := os.Stat(m.at(Packaged().UnitPath())); err == nil {
		f.Layout = Packaged()
		if program != m.at(f.Layout.Binary) {
			return f, errors.New("Tocsin is installed as a package here: upgrade that, and use its " + f.Layout.Binary)
		}
	}
	text, err := os.ReadFile(m.at(EnvFile))
	switch {
	case err == nil:
		f.Env = string(text)
	case !errors.Is(err, fs.ErrNotExist):
		return f, err
	}
	config, err := os.ReadFile(m.at(ConfigFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	f.Mute = err != nil || string(config) == configText
	entries, err := os.ReadDir(m.at(DataDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	f.Data = slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "silences" && e.Name() != "nflog" })
	if m.Root != "" {
		return f, nil // the rest is this machine's
	}
	_, err = os.Stat("/run/systemd/system")
	f.Live = err == nil
	f.Firewall = findFirewall(ctx, m)
	f.Addresses = ownAddresses()
	f.Resolved = resolve(ctx, append(hosts(o.Peers), hosts(peersOf(clusterFlags(f.Env)))...))
	return f, nil
}

func findFirewall(ctx context.Context, m *Machine) Firewall {
	if out, err := m.run(ctx, "ufw", "status"); err == nil && strings.Contains(out, "Status: active") {
		return UFW
	}
	if out, err := m.run(ctx, "firewall-cmd", "--state"); err == nil && strings.Contains(out, "running") {
		return Firewalld
	}
	return NoFirewall
}

func ownAddresses() []netip.Addr {
	interfaces, err := net.InterfaceAddrs()
	if err != nil {
		return nil // then --advertise has to be given
	}
	var out []netip.Addr
	for _, a := range interfaces {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			out = append(out, p.Addr().Unmap())
		}
	}
	return out
}

// hosts are the hosts of addresses that Check has seen.
func hosts(addresses []string) []string {
	var out []string
	for _, a := range addresses {
		if host, _, err := net.SplitHostPort(a); err == nil {
			out = append(out, host)
		}
	}
	return out
}

func resolve(ctx context.Context, names []string) map[string][]netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, resolveTime)
	defer cancel()
	out := map[string][]netip.Addr{}
	for _, name := range names {
		if _, known := out[name]; known {
			continue
		}
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
		if err != nil {
			continue // said by whoever needs it
		}
		for _, ip := range ips {
			out[name] = append(out[name], ip.Unmap())
		}
	}
	return out
}

// Machine is what is installed on: this one, or a folder that is a machine's
// root. Not safe for concurrent use.
type Machine struct {
	// Root is empty for this machine.
	Root string
	// Exec runs a program and gives its output; nil: really. Tests replace it.
	Exec func(ctx context.Context, name string, args ...string) (string, error)

	// changed are the paths that this run has written, or would write.
	changed map[string]bool
	// after is run when all was taken back.
	after []func(context.Context) error
}

// errNoAccount says that a user or group is not there (yet).
var errNoAccount = errors.New("there is no such account")

// at is a path of the machine as this process sees it.
func (m *Machine) at(path string) string { return filepath.Join(m.Root, path) }

// owns reports whether files can be given to others here.
func (m *Machine) owns() bool { return os.Geteuid() == 0 }

func (m *Machine) touch(path string) {
	if m.changed == nil {
		m.changed = map[string]bool{}
	}
	m.changed[path] = true
}

// run runs a program; the error has its output.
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

// has reports whether a program is there.
func (m *Machine) has(ctx context.Context, name string) bool {
	_, err := m.run(ctx, "sh", "-c", "command -v "+name)
	return err == nil
}

// ids are the numbers of a user and a group; empty names are root. Error:
// errNoAccount.
func (m *Machine) ids(owner, group string) (uid, gid int, err error) {
	if uid, err = m.lookUp("/etc/passwd", owner); err != nil {
		return 0, 0, err
	}
	gid, err = m.lookUp("/etc/group", group)
	return uid, gid, err
}

// lookUp finds the number that /etc/passwd or /etc/group has for a name.
func (m *Machine) lookUp(file, name string) (int, error) {
	if name == "" {
		return 0, nil
	}
	text, err := os.ReadFile(m.at(file))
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

// The names on every machine, whoever installed it.
const (
	// Account is the user and the group that a node runs as.
	Account    = "tocsin"
	Unit       = "tocsin.service"
	ConfigDir  = "/etc/tocsin"
	DataDir    = "/var/lib/tocsin"
	ConfigFile = ConfigDir + "/alertmanager.yml"
	EnvFile    = ConfigDir + "/tocsin.env"
	TokenFile  = ConfigDir + "/join-token"
)

// The files that are the same everywhere, but for the path of the binary.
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

// Layout is where the files go that are the program's.
type Layout struct {
	Binary   string
	unitDir  string
	share    string // the rest is below it
	sysusers string
	// Packaged: the files belong to a package; `tocsin install` leaves them to
	// it.
	Packaged bool
}

// Local is the layout of what an administrator installs.
func Local() Layout {
	return Layout{
		Binary:   "/usr/local/bin/tocsin",
		unitDir:  "/etc/systemd/system",
		share:    "/usr/local/share",
		sysusers: "/usr/local/lib/sysusers.d",
	}
}

// Packaged is the layout of the packages for Debian and RHEL.
func Packaged() Layout {
	return Layout{
		Binary:   "/usr/bin/tocsin",
		unitDir:  "/usr/lib/systemd/system",
		share:    "/usr/share",
		sysusers: "/usr/lib/sysusers.d",
		Packaged: true,
	}
}

// UnitPath is the unit file.
func (l Layout) UnitPath() string { return path.Join(l.unitDir, Unit) }

// SysusersPath is the description of the account.
func (l Layout) SysusersPath() string { return path.Join(l.sysusers, "tocsin.conf") }

// Doc is a page or script that the command line writes about itself.
type Doc struct {
	Kind DocKind
	// Name is the file's name without folder.
	Name string
	Text []byte
}

// DocKind says where a Doc goes.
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

// File is a file or a folder as it has to be on the machine.
type File struct {
	Path string
	// What it is, for people: "unit file".
	What string
	// Mode has fs.ModeDir for a folder.
	Mode fs.FileMode
	// Owner and Group are names; empty is root.
	Owner, Group string
	Text         []byte
	// doc: it is one of the pages and scripts about the command line.
	doc bool
	// Theirs: it is the operator's or the node's once it is there. It is not
	// written again, and stays after an uninstall.
	Theirs bool
}

// IsDir reports whether it is a folder.
func (f File) IsDir() bool { return f.Mode.IsDir() }

// Files are all files and folders of an installation, folders before what is in
// them. Binary is the program's content. There is no tocsin.yml: an empty one would remove the
// cluster's at the next `config apply` on this machine.
func Files(l Layout, binary []byte, docs []Doc) []File {
	files := []File{
		{Path: ConfigDir, What: "configuration folder", Mode: fs.ModeDir | 0o750, Group: Account, Theirs: true},
		{Path: DataDir, What: "data folder", Mode: fs.ModeDir | 0o700, Owner: Account, Group: Account, Theirs: true},
		{Path: ConfigFile, What: "first configuration", Mode: 0o640, Group: Account, Text: []byte(configText), Theirs: true},
		{Path: EnvFile, What: "flags", Mode: 0o640, Group: Account, Text: []byte(envText), Theirs: true},
		{Path: l.Binary, What: "program", Mode: 0o755, Text: binary},
		{Path: l.UnitPath(), What: "unit file", Mode: 0o644, Text: []byte(strings.ReplaceAll(unitText, "@BINARY@", l.Binary))},
		{Path: l.SysusersPath(), What: "account's description", Mode: 0o644, Text: []byte(sysusersText)},
	}
	for _, d := range docs {
		files = append(files, File{Path: path.Join(l.docDir(d.Kind), d.Name), What: string(d.Kind), Mode: 0o644, Text: d.Text, doc: true})
	}
	own := len(files) - len(docs)
	slices.SortFunc(files[own:], func(a, b File) int { return cmp.Compare(a.Path, b.Path) })
	return files
}

// Sysusers describes the account to systemd-sysusers.
func Sysusers() string { return sysusersText }
