package install

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Plan is the list of steps that installs or removes Tocsin.
type Plan struct {
	Steps []Step
	// Notes are messages for the operator.
	Notes []string
}

// PlanInstall returns the plan for an installation. o must have passed [Options.Normalize].
func PlanInstall(o Options, f Facts, binary []byte, docs []Doc) Plan {
	p := Plan{}
	files := Files(f.Layout, binary, docs)
	if f.Layout.Packaged {
		files = slices.DeleteFunc(files, func(file File) bool { return !file.Preserve })
	}
	env := f.Env
	if len(o.Peers) > 0 {
		flags, notes := clusterFlagsFor(o, f)
		env = setClusterFlags(env, flags)
		p.Notes = append(p.Notes, notes...)
	}
	for i := range files {
		if files[i].Path == EnvFile {
			files[i].Text, files[i].Preserve = []byte(env), false
		}
	}
	p.addFiles(files, f, o)
	if f.Firewall != NoFirewall && !o.NoFirewall {
		p.addFirewall(env, f)
	}
	if f.DefaultConfig && !f.HasData {
		p.Notes = append(p.Notes, "no one is notified yet: configure a receiver in "+ConfigFile+
			" on all machines; if the nodes are already running, then run `systemctl reload tocsin` on one of them")
	}
	switch {
	case o.NoStart:
	case f.HasSystemd:
		p.Steps = append(p.Steps, enableStep{}, startStep{files: []string{f.Layout.Binary, f.Layout.UnitPath(), EnvFile, TokenFile}})
	default:
		p.Notes = append(p.Notes, "systemd is not running: start the node manually with the command in "+f.Layout.UnitPath())
	}
	return p
}

// addFiles adds the steps that create files and the account. The account comes after its sysusers
// file and before the files that it owns.
func (p *Plan) addFiles(files []File, f Facts, o Options) {
	for _, file := range files {
		if file.Path == f.Layout.SysusersPath() {
			p.Steps = append(p.Steps, fileStep{file})
		}
	}
	p.Steps = append(p.Steps, accountStep{sysusers: f.Layout.SysusersPath()})
	docs := stepGroup{text: "create man pages and shell completion in " + f.Layout.share}
	for _, file := range files {
		switch {
		case file.doc:
			docs.steps = append(docs.steps, fileStep{file})
		case file.Path != f.Layout.SysusersPath():
			p.Steps = append(p.Steps, fileStep{file})
		}
	}
	if len(docs.steps) > 0 {
		p.Steps = append(p.Steps, docs)
	}
	if o.Token != "" {
		p.Steps = append(p.Steps, fileStep{File{
			Path: TokenFile, Description: "join token", Mode: 0o640, Group: Account, Text: []byte(o.Token),
		}})
	}
}

// clusterFlagsFor returns the node's cluster flags, and notes for the operator. It sets the
// advertise address only if one was given, so that by default the machine's address can change.
func clusterFlagsFor(o Options, f Facts) (flags, notes []string) {
	for _, p := range o.Peers {
		flags = append(flags, "--cluster.peer="+p)
	}
	if o.Advertise != "" {
		flags = append(flags, "--cluster.advertise-address="+o.Advertise)
	}
	if o.Token != "" || slices.Contains(clusterFlags(f.Env), tokenFlag) {
		flags = append(flags, tokenFlag)
	}
	if _, unknown := remotePeerIPs(o.Peers, f); len(unknown) > 0 && f.HasSystemd {
		notes = append(notes, "these names do not resolve yet: "+strings.Join(unknown, ", "))
	}
	if f.HasData && len(peersOf(clusterFlags(f.Env))) == 0 {
		notes = append(notes, fmt.Sprintf("%s already holds data, so this node stays in its current cluster. "+
			"If it is that cluster's only member, `tocsin raft join ADDRESS` moves it into another one", DataDir))
	}
	return flags, notes
}

const tokenFlag = "--cluster.join-token-file=" + TokenFile

// remotePeerIPs returns the addresses of the peers other than this machine, and the host names that
// did not resolve.
func remotePeerIPs(peers []string, f Facts) (ips []netip.Addr, unknown []string) {
	for _, host := range hostsOf(peers) {
		found := f.Resolved[host]
		if len(found) == 0 {
			unknown = append(unknown, host)
		}
		for _, ip := range found {
			if !slices.Contains(f.Addresses, ip) && !ip.IsLoopback() && !slices.Contains(ips, ip) {
				ips = append(ips, ip)
			}
		}
	}
	return ips, unknown
}

// addFirewall adds the step that opens the API and cluster ports.
func (p *Plan) addFirewall(env string, f Facts) {
	ips, unknown := remotePeerIPs(peersOf(clusterFlags(env)), f)
	p.Steps = append(p.Steps, firewallStep{f.Firewall, ips})
	if len(unknown) > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("%s gets no rule for %s, which does not resolve: allow 9094/tcp and 9094/udp from there, or run this command again later",
			f.Firewall, strings.Join(unknown, ", ")))
	}
}

// defaultClusterPort is used for peers given without a port.
const defaultClusterPort = "9094"

const maxPeers = 64

// ErrInvalidOptions is wrapped by the errors of [Options.Normalize].
var ErrInvalidOptions = errors.New("invalid options")

// Options configures an installation.
type Options struct {
	// Peers holds the cluster address (host or host:port) of each node, and may include this
	// machine. If it is empty, the existing flags are kept.
	Peers []string
	// Advertise is the IP or IP:port to advertise. If it is empty, the node detects its address.
	Advertise string
	// Token is the join token, if any.
	Token string
	// NoStart and NoFirewall skip starting the service and changing the firewall.
	NoStart, NoFirewall bool
}

// Normalize validates o, adds the default port to its addresses, and removes duplicate peers.
func (o *Options) Normalize() error {
	if len(o.Peers) > maxPeers {
		return fmt.Errorf("%w: got %d peers, but at most %d are allowed", ErrInvalidOptions, len(o.Peers), maxPeers)
	}
	peers := make([]string, 0, len(o.Peers))
	for _, p := range o.Peers {
		address, err := parseHostPort(p)
		if err != nil {
			return fmt.Errorf("%w: --peers: %w", ErrInvalidOptions, err)
		}
		if !slices.Contains(peers, address) {
			peers = append(peers, address)
		}
	}
	o.Peers = peers
	return o.normalizeAdvertise()
}

func (o *Options) normalizeAdvertise() error {
	if o.Advertise == "" {
		return nil
	}
	if len(o.Peers) == 0 {
		return fmt.Errorf("%w: --advertise requires --peers", ErrInvalidOptions)
	}
	address, err := parseHostPort(o.Advertise)
	if err != nil {
		return fmt.Errorf("%w: --advertise: %w", ErrInvalidOptions, err)
	}
	host, _, _ := net.SplitHostPort(address)
	if _, err := netip.ParseAddr(host); err != nil {
		return fmt.Errorf("%w: --advertise: %q is not an IP address", ErrInvalidOptions, host)
	}
	o.Advertise = address
	return nil
}

// parseHostPort returns text as host:port, adding the default port if needed. It rejects characters
// that are special to systemd or a shell.
func parseHostPort(text string) (string, error) {
	address := text
	if ip, err := netip.ParseAddr(text); err == nil {
		address = net.JoinHostPort(ip.String(), defaultClusterPort)
	} else if !strings.Contains(text, ":") {
		address = net.JoinHostPort(text, defaultClusterPort)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", fmt.Errorf("%q is not host:port", text)
	}
	isUnsafe := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune(".-_:", r)
	}
	if n, err := strconv.ParseUint(port, 10, 16); host == "" || len(host) > 253 || strings.ContainsFunc(host, isUnsafe) || err != nil || n == 0 {
		return "", fmt.Errorf("%q is not host:port", text)
	}
	return address, nil
}

// Step is an idempotent change to a machine. Its String method describes it as an imperative.
type Step interface {
	fmt.Stringer
	// Done reports whether the machine is already in the desired state. It changes nothing.
	Done(context.Context, *Machine) (bool, error)
	// Do makes the change. undo reverts it, and may be nil. If Do fails midway, it may return both
	// undo and an error.
	Do(context.Context, *Machine) (undo func(context.Context) error, err error)
}

// Outcome is the result of a step.
type Outcome string

// The outcomes of steps.
const (
	Unchanged      Outcome = "unchanged"
	Pending        Outcome = "to do"
	Applied        Outcome = "done"
	Failed         Outcome = "FAILED"
	RolledBack     Outcome = "rolled back"
	Kept           Outcome = "kept"
	RollbackFailed Outcome = "ROLLBACK FAILED"
)

// errKept means that a rollback deliberately left something in place.
var errKept = errors.New("it may contain data")

// ReportFunc receives the outcome of each step.
type ReportFunc func(s Step, o Outcome, err error)

// DryRun reports each step as Unchanged or Pending without running it.
func DryRun(ctx context.Context, m *Machine, steps []Step, report ReportFunc) error {
	for _, s := range steps {
		done, err := s.Done(ctx, m)
		switch {
		case err != nil:
			return fmt.Errorf("check step %q: %w", s, err)
		case done:
			report(s, Unchanged, nil)
		default:
			report(s, Pending, nil)
			recordChange(m, s)
		}
	}
	return nil
}

// Run runs the steps in order. If one fails, it rolls back the changes so far in reverse order.
func Run(ctx context.Context, m *Machine, steps []Step, report ReportFunc) error {
	var applied []appliedStep
	for _, s := range steps {
		undo, err := applyStep(ctx, m, s, report)
		if undo != nil {
			applied = append(applied, appliedStep{s, undo})
		}
		if err != nil {
			report(s, Failed, err)
			return errors.Join(fmt.Errorf("%s: %w", s, err), rollBack(context.WithoutCancel(ctx), m, applied, report))
		}
	}
	return nil
}

// appliedStep is a step that can be rolled back.
type appliedStep struct {
	step Step
	undo func(context.Context) error
}

func applyStep(ctx context.Context, m *Machine, s Step, report ReportFunc) (func(context.Context) error, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	already, err := s.Done(ctx, m)
	if err != nil {
		return nil, err
	}
	if already {
		report(s, Unchanged, nil)
		return nil, nil
	}
	undo, err := s.Do(ctx, m)
	if err == nil {
		recordChange(m, s)
		report(s, Applied, nil)
	}
	return undo, err
}

// recordChange records the file that s changes, so that later steps can react to it.
func recordChange(m *Machine, s Step) {
	if f, ok := s.(fileStep); ok {
		m.markChanged(f.file.Path)
	}
}

// rollBack undoes applied in reverse order. It continues after errors.
func rollBack(ctx context.Context, m *Machine, applied []appliedStep, report ReportFunc) error {
	var errs []error
	for i := len(applied) - 1; i >= 0; i-- {
		outcome := RolledBack
		err := applied[i].undo(ctx)
		switch {
		case errors.Is(err, errKept):
			outcome = Kept
		case err != nil:
			outcome = RollbackFailed
			errs = append(errs, fmt.Errorf("roll back step %q: %w", applied[i].step, err))
		}
		report(applied[i].step, outcome, err)
	}
	for _, f := range m.afterRollback {
		errs = append(errs, f(ctx))
	}
	return errors.Join(errs...)
}
