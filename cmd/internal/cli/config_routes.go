package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	amlabels "github.com/prometheus/alertmanager/pkg/labels"
	"github.com/spf13/cobra"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/text/walltime"
	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

var errUnexpectedReceivers = errors.New("the alert is not routed to the expected receivers")

func newConfigRoutesCmd(r *remote) *cobra.Command {
	var source routeSource
	cmd := newParentCmd("routes", "Show and test the routing tree",
		newConfigRoutesShowCmd(r, &source), newConfigRoutesTestCmd(r, &source))
	fs := cmd.PersistentFlags()
	fs.StringVar(&source.file, "config.file", "", "Configuration file to use instead of the active version. No node is contacted.")
	fs.Uint64Var(&source.rev, "rev", 0, "Older version to use instead of the active version.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return r.showRoutes(cmd, &source) }
	return cmd
}

// routeSource selects a configuration: a local file, a version or, by default, the active version.
type routeSource struct {
	file string
	rev  uint64
}

func newConfigRoutesShowCmd(r *remote, source *routeSource) *cobra.Command {
	return &cobra.Command{
		Use:   "show",
		Short: "Show the routing tree",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return r.showRoutes(cmd, source) },
	}
}

func newConfigRoutesTestCmd(r *remote, source *routeSource) *cobra.Command {
	var verify []string
	var tree bool
	var atText string
	cmd := &cobra.Command{
		Use:   "test [LABEL=VALUE... | SELECTOR]",
		Short: "Show which receivers get an alert with these labels",
		Long: "Show which receivers get an alert with these labels, in configuration order. Without\n" +
			"labels, it shows the default receiver. The matching routes are also shown in a\n" +
			"terminal or with --tree. With --verify.receivers, the exit code is 1 if the\n" +
			"receivers differ. With --at, routes that a time interval mutes then are left out.",
		RunE: func(cmd *cobra.Command, args []string) error {
			labels, err := parseRouteTestLabels(args)
			if err != nil {
				return err
			}
			at, err := r.con.confirmTime("--at", atText, walltime.Next, r.con.now())
			if err != nil {
				return err
			}
			matched, err := r.testRoutes(cmd, source, labels, at)
			if err != nil {
				return err
			}
			if err := r.con.printMatchedRoutes(&matched, tree || r.con.width > 0, source); err != nil {
				return err
			}
			if got := strings.Join(matched.Receivers, ","); len(verify) > 0 && got != strings.Join(verify, ",") {
				return fmt.Errorf("%w: expected %s, got %s", errUnexpectedReceivers, strings.Join(verify, ","), got)
			}
			return nil
		},
	}
	cmd.Flags().StringSliceVar(&verify, "verify.receivers", nil, "Expected receivers, in order.")
	cmd.Flags().StringVar(&atText, "at", "", "Time at which to apply the routes' time intervals, such as "+timeForms+".")
	r.con.registerZone(cmd, machineZone)
	cmd.Flags().BoolVar(&tree, "tree", false,
		"Show each matching route with its integrations, timing, alert group, escalations, fallbacks and limit.")
	return cmd
}

// parseRouteTestLabels parses selectors, and LABEL=VALUE with a verbatim value.
func parseRouteTestLabels(args []string) (map[string]string, error) {
	var ms []*amlabels.Matcher
	for _, a := range args {
		switch name, value, ok := strings.Cut(a, "="); {
		case strings.Contains(name, "{"):
			selector, _, err := match.ParseArgs([]string{a})
			if err != nil {
				return nil, usageError{err}
			}
			ms = append(ms, selector...)
		case ok && name != "":
			ms = append(ms, &amlabels.Matcher{Name: name, Value: value})
		default:
			return nil, usageErrorf("%q is not LABEL=VALUE", a)
		}
	}
	set, err := match.LabelSet(ms)
	if err != nil {
		return nil, usageErrorf("%s", err)
	}
	return set, nil
}

// mutedInText says when time intervals mute a route.
func mutedInText(r *apitypes.MatchedRoute) string {
	when := r.MutedIn
	if len(r.ActiveIn) > 0 {
		when = append(slices.Clip(when), "outside of "+strings.Join(r.ActiveIn, ", "))
	}
	return orDash(strings.Join(when, ", "))
}

func (con *console) printMatchedRoutes(matched *apitypes.RouteTestResult, tree bool, source *routeSource) error {
	for _, r := range matched.Routes {
		if r.Muted != "" && con.output != formatJSON {
			fmt.Fprintf(con.stderr, "The route to %s is muted at that time (%s).\n", r.Receiver, r.Muted)
		}
	}
	if !tree {
		return con.print(matched, func(t *table) { t.row(strings.Join(matched.Receivers, ",")) })
	}
	err := con.printTruncated(matched, func(t *table) {
		t.row("RECEIVER", "NOTIFIES", "WAITS", "REPEATS", "MUTED IN", "ROUTE", "GROUP")
		for i := range matched.Routes {
			matchedRoute := &matched.Routes[i]
			notifies := integrationsText(matchedRoute.Integrations, matchedRoute.OnCall)
			if notifies == "" && source.file == "" && source.rev == 0 {
				notifies = "no integrations"
			}
			t.row(matchedRoute.Receiver, orDash(notifies), matchedRoute.GroupWait,
				"every "+matchedRoute.RepeatPeriod, mutedInText(matchedRoute), matchedRoute.ID, matchedRoute.GroupKey)
		}
	})
	if err != nil || con.output == formatJSON {
		return err
	}
	// These lines are below the table, where they are not truncated.
	for i, r := range matched.Routes {
		if len(r.Policy) > 0 && slices.IndexFunc(matched.Routes, func(o apitypes.MatchedRoute) bool { return o.Receiver == r.Receiver }) == i {
			fmt.Fprintf(con.stdout, "\n%s: %s\n", r.Receiver, strings.Join(r.Policy, "; "))
		}
	}
	return nil
}

func (r *remote) showRoutes(cmd *cobra.Command, source *routeSource) error {
	var root apitypes.Route
	if source.file != "" {
		_, tree, err := loadRoutes(source.file)
		if err != nil {
			return err
		}
		root = admin.NewRoute(tree.Root())
	} else if err := r.call(cmd, func(ctx context.Context, c *client.Client) (err error) {
		root, err = c.Routes(ctx, source.rev)
		return err
	}); err != nil {
		return err
	}
	if r.con.output == formatJSON {
		return printJSON(r.con.stdout, root)
	}
	fmt.Fprintln(r.con.stdout, "Routing tree:\n.")
	drawRoute(r.con.stdout, &root, "└── ", "    ")
	return nil
}

// drawRoute prints route and its children. linePrefix starts the route's own line, and childPrefix
// starts the lines of its children.
func drawRoute(w io.Writer, route *apitypes.Route, linePrefix, childPrefix string) {
	name := "{" + strings.Join(route.Matchers, ",") + "}"
	if name == "{}" {
		name = "default-route"
	}
	continueText := ""
	if route.Continue {
		continueText = "  continue: true"
	}
	fmt.Fprintf(w, "%s%s%s  receiver: %s\n", linePrefix, name, continueText, route.Receiver)
	for i := range route.Routes {
		if i == len(route.Routes)-1 {
			drawRoute(w, &route.Routes[i], childPrefix+"└── ", childPrefix+"    ")
		} else {
			drawRoute(w, &route.Routes[i], childPrefix+"├── ", childPrefix+"│   ")
		}
	}
}

func (r *remote) testRoutes(
	cmd *cobra.Command, source *routeSource, labels map[string]string, at time.Time,
) (apitypes.RouteTestResult, error) {
	if source.file != "" {
		v, tree, err := loadRoutes(source.file)
		if err != nil {
			return apitypes.RouteTestResult{}, err
		}
		policies, err := config.Policies(v)
		if err != nil {
			return apitypes.RouteTestResult{}, err
		}
		return admin.MatchRoutes(v, tree, policies, alert.NewLabels(labels), at)
	}
	var out apitypes.RouteTestResult
	err := r.call(cmd, func(ctx context.Context, c *client.Client) (err error) {
		out, err = c.TestRoutes(ctx, source.rev, labels, at)
		return err
	})
	return out, err
}

// loadRoutes returns a configuration file as a version, and its routing tree.
func loadRoutes(file string) (*model.ConfigVersion, *route.Tree, error) {
	config.UseDefaultMatcherSyntax()
	v, err := config.Bundle(file)
	if err != nil {
		return nil, nil, err
	}
	tree, err := config.Routes(v)
	var problems config.Problems
	if errors.As(err, &problems) {
		for i := range problems {
			problems[i].File = sourcePaths{config.MainFile: file}.path(problems[i].File)
		}
		return nil, nil, problems
	}
	return v, tree, err
}
