// Package install makes a machine a node: user, folders, unit file, flags,
// firewall rules, shell completion, manual pages; and takes that away again.
//
// It owns which files Tocsin has on a machine, where, and with which modes: the
// packages for Debian and RHEL are made of the same list (see Files). What is to
// be done is a list of Steps, made by Plan from Options and Facts without
// touching anything; Run does them.
//
// What always holds:
//   - A step that is done already does nothing, so a plan can be run again.
//   - When a step fails, what this run did is taken back, the newest first, and
//     the service runs again if it ran.
//   - What people wrote and what a node remembers (/etc/tocsin, /var/lib/tocsin)
//     is never overwritten or removed, but for the one line of flags that is
//     marked as ours, and Purge.
//
// It must not know what a node does with its flags.
//
// Where Tocsin replaces an Alertmanager, InspectAlertmanager reads the running one and
// CheckMigration lists what will differ and what has to be done first. Neither changes anything.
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

// Plan is what an installation consists of.
type Plan struct {
	Steps []Step
	// Notes are what the operator should know.
	Notes []string
}

// Make plans an installation. It looks at nothing but its arguments, which Check
// and Look have made.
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
		p.Notes = append(p.Notes, "no one is notified yet: name a receiver in "+ConfigFile+
			", the same on all machines; where the node runs already, `systemctl reload tocsin` on one of them then")
	}
	switch {
	case o.NoStart:
	case f.Live:
		p.Steps = append(p.Steps, enableStep{}, runStep{files: []string{f.Layout.Binary, f.Layout.UnitPath(), EnvFile, TokenFile}})
	default:
		p.Notes = append(p.Notes, "systemd does not run here: start the node yourself, with the command in "+f.Layout.UnitPath())
	}
	return p
}

// addFiles has the account before what belongs to it, and after its
// description.
func (p *Plan) addFiles(files []File, f Facts, o Options) {
	for _, x := range files {
		if x.Path == f.Layout.SysusersPath() {
			p.Steps = append(p.Steps, fileStep{x})
		}
	}
	p.Steps = append(p.Steps, accountStep{sysusers: f.Layout.SysusersPath()})
	docs := bundle{text: "manual pages and shell completion below " + f.Layout.share}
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

// flagsFor are the flags of the node. Its advertised address is only
// among them if it was given: otherwise the node finds it at each start, so that machines
// may get other addresses.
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
		notes = append(notes, "these names are not known here (yet): "+strings.Join(unknown, ", "))
	}
	if f.Data && len(peersOf(clusterFlags(f.Env))) == 0 {
		notes = append(notes, fmt.Sprintf("%s holds data already: this node stays in the cluster that it is in. "+
			"If it is that cluster's only member, `tocsin raft join ADDRESS` moves it into another one", DataDir))
	}
	return flags, notes
}

const tokenFlag = "--cluster.join-token-file=" + TokenFile

// others are the addresses of the peers that are not this machine.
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

// addFirewall opens the API to all, and the port between nodes to the nodes.
func (p *Plan) addFirewall(env string, f Facts) {
	ips, unknown := others(peersOf(clusterFlags(env)), f)
	p.Steps = append(p.Steps, firewallStep{f.Firewall, ips})
	if len(unknown) > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("%s gets no rule for %s, whose address is not known: allow 9094/tcp and 9094/udp from there, or run this again",
			f.Firewall, strings.Join(unknown, ", ")))
	}
}

// gossipPort is where a peer is that was given without a port.
const gossipPort = "9094"

// maxPeers bounds the line of flags.
const maxPeers = 64

// ErrOptions is wrapped by every error about options that make no sense.
var ErrOptions = errors.New("the options make no sense")

// Options are what the operator asked for.
type Options struct {
	// Peers are hosts or host:port of the gossip of all nodes; the machine
	// itself may be among them. None: the flags stay as they are.
	Peers []string
	// Advertise is the IP address or IP:port by which the others reach this
	// node; empty: the one of Peers that is this machine's.
	Advertise string
	// Token is the text of the join token; empty: none.
	Token string
	// NoStart leaves the service alone, NoFirewall the firewall.
	NoStart, NoFirewall bool
}

// Check finds what makes no sense. It also gives every peer its port. Error:
// ErrOptions.
func (o *Options) Check() error {
	if len(o.Peers) > maxPeers {
		return fmt.Errorf("%w: %d peers, more than %d", ErrOptions, len(o.Peers), maxPeers)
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
		return fmt.Errorf("%w: --advertise needs --peers", ErrOptions)
	}
	address, err := hostPort(o.Advertise)
	if err != nil {
		return fmt.Errorf("%w: --advertise: %w", ErrOptions, err)
	}
	host, _, _ := net.SplitHostPort(address)
	if _, err := netip.ParseAddr(host); err != nil {
		return fmt.Errorf("%w: --advertise: %q is no IP address", ErrOptions, host)
	}
	o.Advertise = address
	return nil
}

// hostPort adds the port where it is missing. The characters are those that
// neither systemd nor a shell takes for something else.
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

// Step is one thing to bring about. Its text says which.
type Step interface {
	fmt.Stringer
	// Done reports whether it is so already. It changes nothing.
	Done(context.Context, *Machine) (bool, error)
	// Do brings it about; undo takes that back, and may be nil.
	Do(context.Context, *Machine) (undo func(context.Context) error, err error)
}

// Outcome is what became of a step.
type Outcome string

// The outcomes of steps.
const (
	Already Outcome = "already so"
	Would   Outcome = "to do"
	Did     Outcome = "done"
	Failed  Outcome = "FAILED"
	Undone  Outcome = "taken back"
	Kept    Outcome = "kept"
	Stuck   Outcome = "NOT TAKEN BACK"
)

// errKept is why something stays although it could be taken back.
var errKept = errors.New("there may be data in it")

// Report is called for every step.
type Report func(s Step, o Outcome, err error)

// DryRun reports which steps are done already and which would be done. It
// changes nothing.
func DryRun(ctx context.Context, m *Machine, steps []Step, report Report) error {
	for _, s := range steps {
		done, err := s.Done(ctx, m)
		switch {
		case err != nil:
			return fmt.Errorf("look whether it is so: %s: %w", s, err)
		case done:
			report(s, Already, nil)
		default:
			report(s, Would, nil)
			note(m, s)
		}
	}
	return nil
}

// Run does the steps in order. If one fails, those that it did are taken back,
// the newest first.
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

// done is a step that can be taken back.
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

// note records which file a step changes, for the steps that depend on it.
func note(m *Machine, s Step) {
	if f, ok := s.(fileStep); ok {
		m.touch(f.Path)
	}
}

// takeBack goes on where one step cannot be taken back.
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
			errs = append(errs, fmt.Errorf("take back: %s: %w", did[i].step, err))
		}
		report(did[i].step, outcome, err)
	}
	for _, f := range m.after {
		errs = append(errs, f(ctx))
	}
	return errors.Join(errs...)
}
