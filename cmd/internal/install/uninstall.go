package install

import "fmt"

// UninstallOptions configures an uninstall.
type UninstallOptions struct {
	// Purge also removes the configuration, data, logs and account.
	Purge bool
}

// PlanUninstall returns the plan for an uninstall. It skips files that a package owns.
func PlanUninstall(opts UninstallOptions, f Facts, docs []Doc) Plan {
	p := Plan{}
	if f.HasSystemd {
		p.Steps = append(p.Steps, StopStep(UnitName, nil), DisableStep(UnitName))
	}
	if ips, _ := remotePeerIPs(peersOf(clusterFlags(f.Env)), f); f.Firewall != NoFirewall && len(ips) > 0 {
		p.Steps = append(p.Steps, removeFirewallStep{firewallStep{f.Firewall, ips}})
	}
	if !f.Layout.Packaged {
		p.removeFiles(f.Layout, docs)
	}
	if f.HasSystemd && !f.Layout.Packaged {
		p.Steps = append(p.Steps, unloadStep())
	}
	dataDir := DataDirOf(f.Env)
	switch {
	case opts.Purge:
		p.Steps = append(p.Steps,
			removeStep{description: "configuration directory", path: ConfigDir, recursive: true},
			removeStep{description: "data directory", path: DataDir, recursive: true},
			removeStep{description: "log directory", path: "/var/log/tocsin", recursive: true})
		if dataDir == DataDir {
			p.Steps = append(p.Steps, removeAccountStep{})
		} else { // it may hold other files, and the next new account would inherit the ID that can read it
			p.Notes = append(p.Notes, fmt.Sprintf("%s is kept, and holds your secrets: delete Tocsin's files there, and then run `userdel %s`",
				dataDir, Account))
		}
	default:
		p.Notes = append(p.Notes, fmt.Sprintf("%s, %s and the user %s are kept; --purge removes them too", ConfigDir, dataDir, Account))
	}
	if f.Layout.Packaged {
		p.Notes = append(p.Notes, "the binary belongs to a package: remove it with `apt-get remove tocsin` or `dnf remove tocsin`")
	}
	return p
}

func (p *Plan) removeFiles(l Layout, docs []Doc) {
	docSteps := stepGroup{description: "remove man pages and shell completion from " + l.shareDir}
	for _, file := range Files(l, nil, docs) {
		switch step := (removeStep{description: file.Description, path: file.Path}); {
		case file.Preserve:
		case file.isDoc:
			docSteps.steps = append(docSteps.steps, step)
		default:
			p.Steps = append(p.Steps, step)
		}
	}
	p.Steps = append(p.Steps, docSteps)
}
