package install

import (
	"fmt"
	"net/netip"
	"slices"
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
	if len(o.Peers) > 0 || o.Advertise != "" || o.Token != "" {
		flags, notes := clusterFlagsFor(o, f)
		env = WithFlags(env, ClusterVariable, flags)
		p.Notes = append(p.Notes, notes...)
	}
	for i := range files {
		if files[i].Path == EnvFile {
			files[i] = envFile(env)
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
		p.Steps = append(p.Steps, EnableStep(UnitName), restartStep{files: []string{f.Layout.Binary, f.Layout.UnitPath(), EnvFile, TokenFile}})
	default:
		p.Notes = append(p.Notes, "systemd is not running: start the node manually with the command in "+f.Layout.UnitPath())
	}
	return p
}

// addFiles adds the steps that create the files and the account. The order matters: the sysusers
// file declares the account, so it comes first, and the account must exist before it can own other
// files.
func (p *Plan) addFiles(files []File, f Facts, o Options) {
	for _, file := range files {
		if file.Path == f.Layout.sysusersPath() {
			p.Steps = append(p.Steps, fileStep{file})
		}
	}
	p.Steps = append(p.Steps, accountStep{sysusersPath: f.Layout.sysusersPath()})
	docs := stepGroup{description: "create man pages and shell completion in " + f.Layout.shareDir}
	for _, file := range files {
		switch {
		case file.isDoc:
			docs.steps = append(docs.steps, fileStep{file})
		case file.Path != f.Layout.sysusersPath():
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

// clusterFlagsFor returns the node's cluster flags, and notes for the operator. It replaces only the
// flags that o sets. Without an advertise address, the node detects its address at each start, so
// the address is free to change.
func clusterFlagsFor(o Options, f Facts) (flags, notes []string) {
	flags = clusterFlags(f.Env)
	if len(o.Peers) > 0 {
		flags = replaceFlag(flags, peerFlag, o.Peers...)
	}
	if o.Advertise != "" {
		flags = replaceFlag(flags, advertiseFlag, o.Advertise)
	} else if kept := valuesOf(flags, advertiseFlag); len(kept) > 0 {
		notes = append(notes, fmt.Sprintf("the node still advertises %s; to change that, pass --advertise, or remove %s from %s",
			kept[0], advertiseFlag, EnvFile))
	}
	if o.Token != "" {
		flags = replaceFlag(flags, tokenFlag, TokenFile)
	}
	if _, unresolved := remotePeerIPs(o.Peers, f); len(unresolved) > 0 && f.HasSystemd {
		notes = append(notes, "these names do not resolve yet: "+strings.Join(unresolved, ", "))
	}
	if f.HasData && (len(o.Peers) > 0 || o.Token != "") && len(peersOf(clusterFlags(f.Env))) == 0 {
		notes = append(notes, fmt.Sprintf("%s already holds data, so this node stays in its current cluster. "+
			"If it is that cluster's only member, `tocsin raft join ADDRESS` moves it into another one", DataDir))
	}
	return flags, notes
}

// remotePeerIPs returns the peers' IP addresses, leaving out this machine's own. It also returns
// the host names that did not resolve.
func remotePeerIPs(peers []string, f Facts) (ips []netip.Addr, unresolved []string) {
	for _, host := range hostsOf(peers) {
		found := f.Resolved[host]
		if len(found) == 0 {
			unresolved = append(unresolved, host)
		}
		for _, ip := range found {
			if !slices.Contains(f.Addresses, ip) && !ip.IsLoopback() && !slices.Contains(ips, ip) {
				ips = append(ips, ip)
			}
		}
	}
	return ips, unresolved
}

// addFirewall adds the step that opens the cluster port to the peers. The API port is left to the
// operator, because anyone who can reach it can silence alerts by default.
func (p *Plan) addFirewall(env string, f Facts) {
	ips, unresolved := remotePeerIPs(peersOf(clusterFlags(env)), f)
	if len(ips) > 0 {
		p.Steps = append(p.Steps, firewallStep{f.Firewall, ips})
	}
	p.Notes = append(p.Notes,
		fmt.Sprintf("%s gets no rule for port 9093: unless it has one, allow the addresses of Prometheus and your users with `%s`",
			f.Firewall, f.Firewall.allowAPICommand()))
	if len(unresolved) > 0 {
		p.Notes = append(p.Notes,
			fmt.Sprintf("%s gets no rule for %s, which does not resolve: allow 9094/tcp and 9094/udp from there, or run this command again later",
				f.Firewall, strings.Join(unresolved, ", ")))
	}
}
