package config

import (
	"maps"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
)

// maxTeams limits the number of teams, because every pair of them is compared.
const maxTeams = 200

// Team is a tenant that owns the alerts selected by its matchers.
type Team struct {
	Name string
	// Matchers select the team's alerts. They never match an empty label set.
	Matchers Matchers `yaml:"matchers"`
	// LocalReceivers allows the team's receivers to connect to the node's own machine.
	LocalReceivers bool `yaml:"local_receivers"`
	// MaxAlerts is the maximum number of firing alerts, or 0 if unlimited.
	MaxAlerts int `yaml:"max_alerts"`
	// SecretsDir is the only directory in which the team's receivers can read files. It may be empty.
	SecretsDir string `yaml:"secrets_dir"`
	// GlobalSMTP allows the team's receivers to send mail with the global SMTP settings.
	GlobalSMTP bool `yaml:"global_smtp"`
	// Problem explains why the team's file was skipped. It is empty if the file was loaded or does
	// not exist.
	Problem string

	// writtenDir is SecretsDir as tocsin.yml has it, and so the same on all machines.
	writtenDir string
	// standIns are the paths that Options.ReplaceFile has chosen. They may be anywhere.
	standIns map[string]bool
}

// Owns reports whether the named receiver of a loaded configuration comes from the team's file.
func (t *Team) Owns(receiver string) bool { return strings.HasPrefix(receiver, t.Name+"/") }

// Teams maps names to teams. No alert belongs to more than one team.
type Teams map[string]*Team

// Owner returns the team that owns an alert with the given labels, or nil.
func (ts Teams) Owner(ls alert.Labels) *Team {
	for _, t := range ts {
		if t.Matchers.Match(ls) {
			return t
		}
	}
	return nil
}

// Limits returns the alert limit of each team that sets MaxAlerts, ordered by team name.
func (ts Teams) Limits() []alert.TeamLimit {
	var all []alert.TeamLimit
	for _, name := range slices.Sorted(maps.Keys(ts)) {
		if t := ts[name]; t.MaxAlerts > 0 {
			all = append(all, alert.TeamLimit{Name: name, Owns: t.Matchers.Match, Max: t.MaxAlerts})
		}
	}
	return all
}

// byPrefix returns the team for a name of the form "team/...", or nil.
func (ts Teams) byPrefix(name string) *Team {
	if prefix, _, ok := strings.Cut(name, "/"); ok {
		return ts[prefix]
	}
	return nil
}

// SkippedFiles returns a warning for each team file that was skipped.
func (ts Teams) SkippedFiles() []string {
	var all []string
	for _, t := range ts {
		if t.Problem != "" {
			all = append(all, "the file of team "+t.Name+" is left out, so its alerts take the routes of the main file: "+t.Problem)
		}
	}
	slices.Sort(all)
	return all
}

// TeamFile returns the name of a team's file in problems and diffs.
func TeamFile(team string) string { return TeamsDir + "/" + team + ".yml" }

// readTeams reads the teams section of tocsin.yml.
func (r *extensionsReader) readTeams(root *yaml.Node) Teams {
	var accepted []*Team
	all := make(Teams)
	for name, n := range r.pairs(root, "teams", maxTeams) {
		t := &Team{
			Name: r.name(name), Matchers: r.requiredMatchers(n, "matchers", `[team="db"]`),
			LocalReceivers: valueOf[bool](r.optional(n, "local_receivers")),
			SecretsDir:     valueOf[string](r.optional(n, "secrets_dir")),
			GlobalSMTP:     valueOf[bool](r.optional(n, "global_smtp")),
		}
		t.writtenDir = t.SecretsDir
		if limit := r.optional(n, "max_alerts"); limit != nil && !r.skipsAmbiguous(limit) {
			t.MaxAlerts = valueOf[int](limit)
			if t.MaxAlerts < 1 {
				r.w.report(limit, "max_alerts must be at least 1; remove it for no limit")
			}
		}
		all[t.Name] = t
		r.checkPrefixUnused(t, name)
		switch i := slices.IndexFunc(accepted, func(o *Team) bool { return !match.Disjoint(t.Matchers.set, o.Matchers.set) }); {
		case t.Matchers.Empty():
		case t.Matchers.Match(alert.Labels{}):
			r.w.report(lookup(n, "matchers"), `these matchers also match alerts without any of their labels; add a matcher such as team=%q`, t.Name)
		case i >= 0:
			r.w.report(lookup(n, "matchers"),
				"these matchers may also match alerts of the team %s; give the two teams different values or prefixes for one label", accepted[i].Name)
		default:
			accepted = append(accepted, t)
		}
	}
	return all
}

func (r *extensionsReader) checkPrefixUnused(t *Team, at *yaml.Node) {
	for _, list := range []string{"receivers", "time_intervals", "mute_time_intervals"} {
		for _, e := range elements(lookup(r.mainRoot, list)) {
			if name := lookup(e, "name"); name != nil && t.Owns(name.Value) {
				r.w.report(at, "names that begin with %s/ are reserved for this team; rename %q in line %d of %s",
					t.Name, name.Value, name.Line, MainFile)
			}
		}
	}
}

// TeamOf returns the name of the team that owns a receiver, or "".
func (e *Extensions) TeamOf(receiver string) string {
	if t := e.Teams.byPrefix(receiver); t != nil {
		return t.Name
	}
	return ""
}
