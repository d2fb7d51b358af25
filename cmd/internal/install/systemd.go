package install

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
)

// systemctlTimeout exceeds the time that systemd gives a node or an Alertmanager to stop.
const systemctlTimeout = 2 * time.Minute

// UnitDir holds the services that the operator has defined, changed or enabled.
const UnitDir = "/etc/systemd/system"

// unitProperties lists what ReadUnit asks for.
const unitProperties = "Id,LoadState,ActiveState,UnitFileState,StatusText,MainPID,ExecMainStartTimestampMonotonic,ExecStart," +
	"Environment,EnvironmentFiles,User,Group,SupplementaryGroups,WorkingDirectory,RuntimeDirectory," +
	"Wants,Requires,BindsTo,Upholds,PropagatesStopTo,WantedBy,RequiredBy,RequisiteOf,BoundBy,UpheldBy,TriggeredBy,ConsistsOf"

// Unit is a systemd service, with the properties that `systemctl show` prints.
type Unit struct {
	Name       string
	properties map[string][]string
}

// ReadUnit returns the state of a service, which need not exist. After an error, the result has no properties.
func (m *Machine) ReadUnit(ctx context.Context, name string) (*Unit, error) {
	u := &Unit{Name: name, properties: make(map[string][]string)}
	out, err := m.systemctl(ctx, systemctlTimeout, "show", "--property="+unitProperties, "--", name)
	if err != nil {
		return u, err
	}
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		u.properties[key] = append(u.properties[key], value)
	}
	u.Name = cmp.Or(u.Get("Id"), name) // name may be an alias, or lack its suffix
	return u, nil
}

// Get returns a property. If that has several values, each is on a line of its own.
func (u *Unit) Get(property string) string { return strings.Join(u.properties[property], "\n") }

// Related returns the units that the given properties list, such as WantedBy.
func (u *Unit) Related(properties ...string) (names []string) {
	for _, property := range properties {
		names = append(names, strings.Fields(u.Get(property))...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsLoaded reports whether the service exists, and is not masked.
func (u *Unit) IsLoaded() bool { return u.Get("LoadState") == "loaded" }

// IsRunning reports whether the service has started, and has not stopped since.
func (u *Unit) IsRunning() bool {
	return u.Get("ActiveState") == "active" || u.Get("ActiveState") == "reloading"
}

// IsStopped reports whether the service neither runs, nor is about to.
func (u *Unit) IsStopped() bool {
	return u.Get("ActiveState") == "inactive" || u.Get("ActiveState") == "failed"
}

// IsEnabled reports whether the service starts at boot.
func (u *Unit) IsEnabled() bool { return u.Get("UnitFileState") == "enabled" }

// Systemctl applies a verb, such as stop, to a service.
func (m *Machine) Systemctl(ctx context.Context, verb, name string) error {
	_, err := m.systemctl(ctx, systemctlTimeout, verb, "--", name)
	return err
}

// restart starts or restarts a service, even one that systemd has given up on. It waits until the service is ready.
func (m *Machine) restart(ctx context.Context, name string, timeout time.Duration) error {
	_ = m.Systemctl(ctx, "reset-failed", name) // it fails for a service that has not run yet
	_, err := m.systemctl(ctx, timeout, "restart", "--", name)
	return err
}

// ReloadUnits makes systemd read the services' definitions again.
func (m *Machine) ReloadUnits(ctx context.Context) error {
	_, err := m.systemctl(ctx, systemctlTimeout, "daemon-reload")
	return err
}

func (m *Machine) systemctl(ctx context.Context, timeout time.Duration, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return m.run(ctx, "systemctl", args...)
}
