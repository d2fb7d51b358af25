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
func Make(o Options, f Facts, binary []byte, docs []Doc) Plan {
	p := Plan{}
	files := Files(f.Layout, binary, docs)
	if f.Layout.Packaged {
		files = slices.DeleteFunc(files, func(x File) bool { return !x.Theirs })
	}
	env := f.Env
	if len(o.Peers) > 0 {
		flags, notes := flagsFor(o, f)
		env = setCluster(env, flags)
		p.Notes = append(p.Notes, notes...)
	}
	for i := range files {
		if files[i].Path == EnvFile {
			files[i].Text, files[i].Theirs = []byte(env), false
		}
	}
	p.addFiles(files, f, o)
	if f.Firewall != NoFirewall && !o.NoFirewall {
		p.addFirewall(env, f)
	}
	if f.Mute && !f.Data {
		p.Notes = append(p.Notes, "no one is notified yet: configure a receiver in "+ConfigFile+
			" on all machines; if the nodes are already running, then run `systemctl reload tocsin` on one of them")
	}
	switch {
	case o.NoStart:
	case f.Live:
		p.Steps = append(p.Steps, enableStep{}, runStep{files: []string{f.Layout.Binary, f.Layout.UnitPath(), EnvFile, TokenFile}})
	default:
		p.Notes = append(p.Notes, "systemd is not running: start the node manually with the command in "+f.Layout.UnitPath())
	}
	return p
}

// addFiles adds the steps that create files and the account. The account comes after its sysusers
// file and before the files that it owns.
func (p *Plan) addFiles(files []File, f Facts, o Options) {
	for _, x := range files {
		if x.Path == f.Layout.SysusersPath() {
			p.Steps = append(p.Steps, fileStep{x})
		}
	}
	p.Steps = append(p.Steps, accountStep{sysusers: f.Layout.SysusersPath()})
	docs := bundle{text: "create man pages and shell completion in " + f.Layout.share}
	for _, x := range files {
		switch {
		case x.doc:
			docs.steps = append(docs.steps, fileStep{x})
		case x.Path != f.Layout.SysusersPath():
			p.Steps = append(p.Steps, fileStep{x})
		}
	}
	if len(docs.steps) > 0 {
		p.Steps = append(p.Steps, docs)
	}
	if o.Token != "" {
		p.Steps = append(p.Steps, fileStep{File{
			Path: TokenFile, What: "join token", Mode: 0o640, Group: Account, Text: []byte(o.Token),
		}})
	}
}

// clusterFlagsFor returns the node's cluster flags, and notes for the operator. It sets the
// advertise address only if one was given, so that by default the machine's address can change.
func flagsFor(o Options, f Facts) (flags, notes []string) {
	for _, p := range o.Peers {
		flags = append(flags, "--cluster.peer="+p)
	}
	if o.Advertise != "" {
		flags = append(flags, "--cluster.advertise-address="+o.Advertise)
	}
	if o.Token != "" || slices.Contains(clusterFlags(f.Env), tokenFlag) {
		flags = append(flags, tokenFlag)
	}
	if _, unknown := others(o.Peers, f); len(unknown) > 0 && f.Live {
		notes = append(notes, "these names do not resolve yet: "+strings.Join(unknown, ", "))
	}
	if f.Data && len(peersOf(clusterFlags(f.Env))) == 0 {
		notes = append(notes, fmt.Sprintf("%s already holds data, so this node stays in its current cluster. "+
			"If it is that cluster's only member, `tocsin raft join ADDRESS` moves it into another one", DataDir))
	}
	return flags, notes
}

const tokenFlag = "--cluster.join-token-file=" + TokenFile

// remotePeerIPs returns the addresses of the peers other than this machine, and the host names that
// did not resolve.
func others(peers []string, f Facts) (ips []netip.Addr, unknown []string) {
	for _, host := range hosts(peers) {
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
	ips, unknown := others(peersOf(clusterFlags(env)), f)
	p.Steps = append(p.Steps, firewallStep{f.Firewall, ips})
	if len(unknown) > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("%s gets no rule for %s, which does not resolve: allow 9094/tcp and 9094/udp from there, or run this command again later",
			f.Firewall, strings.Join(unknown, ", ")))
	}
}

// defaultClusterPort is used for peers given without a port.
const gossipPort = "9094"

const maxPeers = 64

// ErrInvalidOptions is wrapped by the errors of [Options.Normalize].
var ErrOptions = errors.New("invalid options")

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
func (o *Options) Check() error {
	if len(o.Peers) > maxPeers {
		return fmt.Errorf("%w: got %d peers, but at most %d are allowed", ErrOptions, len(o.Peers), maxPeers)
	}
	peers := make([]string, 0, len(o.Peers))
	for _, p := range o.Peers {
		address, err := hostPort(p)
		if err != nil {
			return fmt.Errorf("%w: --peers: %w", ErrOptions, err)
		}
		if !slices.Contains(peers, address) {
			peers = append(peers, address)
		}
	}
	o.Peers = peers
	return o.checkAdvertise()
}

func (o *Options) checkAdvertise() error {
	if o.Advertise == "" {
		return nil
	}
	if len(o.Peers) == 0 {
		return fmt.Errorf("%w: --advertise requires --peers", ErrOptions)
	}
	address, err := hostPort(o.Advertise)
	if err != nil {
		return fmt.Errorf("%w: --advertise: %w", ErrOptions, err)
	}
	host, _, _ := net.SplitHostPort(address)
	if _, err := netip.ParseAddr(host); err != nil {
		return fmt.Errorf("%w: --advertise: %q is not an IP address", ErrOptions, host)
	}
	o.Advertise = address
	return nil
}

// parseHostPort returns text as host:port, adding the default port if needed. It rejects characters
// that are special to systemd or a shell.
func hostPort(text string) (string, error) {
	address := text
	if ip, err := netip.ParseAddr(text); err == nil {
		address = net.JoinHostPort(ip.String(), gossipPort)
	} else if !strings.Contains(text, ":") {
		address = net.JoinHostPort(text, gossipPort)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", fmt.Errorf("%q is not host:port", text)
	}
	odd := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune(".-_:", r)
	}
	if n, err := strconv.ParseUint(port, 10, 16); host == "" || len(host) > 253 || strings.ContainsFunc(host, odd) || err != nil || n == 0 {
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
	Already Outcome = "unchanged"
	Would   Outcome = "to do"
	Did     Outcome = "done"
	Failed  Outcome = "FAILED"
	Undone  Outcome = "rolled back"
	Kept    Outcome = "kept"
	Stuck   Outcome = "ROLLBACK FAILED"
)

// errKept means that a rollback deliberately left something in place.
var errKept = errors.New("it may contain data")

// ReportFunc receives the outcome of each step.
type Report func(s Step, o Outcome, err error)

// DryRun reports each step as Unchanged or Pending without running it.
func DryRun(ctx context.Context, m *Machine, steps []Step, report Report) error {
	for _, s := range steps {
		done, err := s.Done(ctx, m)
		switch {
		case err != nil:
			return fmt.Errorf("check step %q: %w", s, err)
		case done:
			report(s, Already, nil)
		default:
			report(s, Would, nil)
			note(m, s)
		}
	}
	return nil
}

// Run runs the steps in order. If one fails, it rolls back the changes so far in reverse order.
func Run(ctx context.Context, m *Machine, steps []Step, report Report) error {
	var did []done
	for _, s := range steps {
		undo, err := run(ctx, m, s, report)
		if undo != nil {
			did = append(did, done{s, undo})
		}
		if err != nil {
			report(s, Failed, err)
			return errors.Join(fmt.Errorf("%s: %w", s, err), takeBack(context.WithoutCancel(ctx), m, did, report))
		}
	}
	return nil
}

// appliedStep is a step that can be rolled back.
type done struct {
	step Step
	undo func(context.Context) error
}

func run(ctx context.Context, m *Machine, s Step, report Report) (func(context.Context) error, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	already, err := s.Done(ctx, m)
	if err != nil {
		return nil, err
	}
	if already {
		report(s, Already, nil)
		return nil, nil
	}
	undo, err := s.Do(ctx, m)
	if err == nil {
		note(m, s)
		report(s, Did, nil)
	}
	return undo, err
}

// recordChange records the file that s changes, so that later steps can react to it.
func note(m *Machine, s Step) {
	if f, ok := s.(fileStep); ok {
		m.touch(f.Path)
	}
}

// rollBack undoes applied in reverse order. It continues after errors.
func takeBack(ctx context.Context, m *Machine, did []done, report Report) error {
	var errs []error
	for i := len(did) - 1; i >= 0; i-- {
		outcome := Undone
		err := did[i].undo(ctx)
		switch {
		case errors.Is(err, errKept):
			outcome = Kept
		case err != nil:
			outcome = Stuck
			errs = append(errs, fmt.Errorf("roll back step %q: %w", did[i].step, err))
		}
		report(did[i].step, outcome, err)
	}
	for _, f := range m.after {
		errs = append(errs, f(ctx))
	}
	return errors.Join(errs...)
}
