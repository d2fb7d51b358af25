package install

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// AlertmanagerUnits are the usual names of Alertmanager's service: Debian's, and the Ansible role's.
var AlertmanagerUnits = []string{"prometheus-alertmanager.service", "alertmanager.service"}

// guardFile is a drop-in that keeps Alertmanager's service from starting while the node runs. Otherwise a playbook
// leaves it restarting, until it gets the ports. Unlike a mask, it works for a unit in /etc, and ends with the node.
func guardFile(name string) File {
	return File{
		Path: path.Join(UnitDir, name+".d", "replaced-by-tocsin.conf"),
		Mode: 0o644,
		Text: []byte("# Tocsin uses this service's ports. `tocsin migrate back` removes this file.\n" +
			"[Unit]\nAfter=" + UnitName + "\nConditionPathExists=!" + RuntimeDir + "\n"),
	}
}

// GuardStep keeps an Alertmanager's service from starting while the node runs.
func GuardStep(name string) Step {
	return withReload("keep "+name+" from starting while "+UnitName+" runs", fileStep{guardFile(name)})
}

// UnguardStep is the reverse of GuardStep.
func UnguardStep(name string) Step {
	file := guardFile(name).Path
	return withReload("remove "+file, removeStep{path: file})
}

// IsGuarded reports whether GuardStep is in effect for a service.
func (m *Machine) IsGuarded(name string) bool {
	_, err := os.Lstat(m.Path(guardFile(name).Path))
	return err == nil
}

// withReload makes systemd read a file that a step changes.
func withReload(description string, s Step) Step {
	return Action{
		Description: description,
		IsDone:      s.Done,
		Apply: func(ctx context.Context, m *Machine) (UndoFunc, error) {
			undo, err := s.Do(ctx, m)
			if err != nil {
				return undo, err
			}
			return func(ctx context.Context) error { return errors.Join(undo(ctx), m.ReloadUnits(ctx)) }, m.ReloadUnits(ctx)
		},
	}
}

// EnabledAlertmanagers returns Alertmanager's services that start at boot although the node's does too. It looks
// at systemd's links, because the node's user may be unable to reach systemd.
func (m *Machine) EnabledAlertmanagers() (names []string) {
	links, _ := filepath.Glob(m.Path(UnitDir + "/*.target.wants/*.service")) // the pattern is valid
	hasNode := false
	for _, link := range links {
		name := filepath.Base(link)
		override, _ := os.Readlink(m.Path(path.Join(UnitDir, name)))
		if _, err := os.Stat(link); err != nil || override == os.DevNull { // it has been removed or masked
			continue
		}
		hasNode = hasNode || name == UnitName
		if slices.Contains(AlertmanagerUnits, name) || m.IsGuarded(name) {
			names = append(names, name)
		}
	}
	if !hasNode {
		return nil // Tocsin itself may run under Alertmanager's name
	}
	return names
}
