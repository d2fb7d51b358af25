package migrate

import (
	"context"
	"slices"
	"strings"

	"tocsin/cmd/internal/install"
)

// startProperties list the units that a service starts.
var startProperties = []string{"Wants", "Requires", "BindsTo", "Upholds"}

// checkRelatedServices checks that a switch from one service to the next leaves all others running, also after a reboot.
func (r *findings) checkRelatedServices(ctx context.Context, m *install.Machine, old, next *install.Unit) error {
	dependents := old.Related("WantedBy", "RequiredBy", "RequisiteOf", "BoundBy", "UpheldBy", "ConsistsOf", "PropagatesStopTo")
	for _, name := range servicesAmong(dependents) {
		r.add(Blocker, "services", "remove that dependency, such as Requires=, PartOf= or Wants=, and run `systemctl daemon-reload`",
			"%s depends on %s, so it could stop with it, or start it again", name, old.Name)
	}
	for _, name := range servicesAmong(old.Related(startProperties...)) {
		u, err := m.ReadUnit(ctx, name)
		if err != nil {
			return err
		}
		starters := u.Related("WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy")
		if slices.Equal(starters, []string{old.Name}) && u.IsLoaded() && !slices.Contains(next.Related(startProperties...), name) {
			r.add(Blocker, "services", "run `systemctl add-wants multi-user.target "+name+"`; if no receiver needs it, pass --accept services",
				"only %s starts %s, which would be missing after a reboot", old.Name, name)
		}
	}
	return nil
}

func servicesAmong(units []string) []string {
	return slices.DeleteFunc(units, func(name string) bool { return !strings.HasSuffix(name, ".service") })
}
