package admin

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
	"tocsin/httpapi/answer"
)

// ConfigVersion is a version of the configuration. The files are left
// out of lists.
type ConfigVersion struct {
	Rev     uint64     `json:"rev"`
	Hash    string     `json:"hash"`
	Active  bool       `json:"active"`
	Author  string     `json:"author,omitempty"`
	Comment string     `json:"comment,omitempty"`
	At      model.Time `json:"at,omitzero"`
	// Unchanged: what was to be applied runs already, so there is no new version.
	Unchanged bool `json:"unchanged,omitempty"`
	// FileWarnings are those of config.Warnings; only in the answer to an apply.
	FileWarnings config.Problems `json:"file_warnings,omitempty"`
	// DifferingFile is only in GET /config.
	DifferingFile string     `json:"differing_file,omitempty"`
	YAML          string     `json:"yaml,omitempty"`
	Templates     []Template `json:"templates,omitempty"`
	// Tocsin is tocsin.yml.
	Tocsin string `json:"tocsin,omitempty"`
	// Teams are the teams' files, by the teams' names.
	Teams []Template `json:"teams,omitempty"`
}

// Template is a template file.
type Template struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// errNoConfig is for a cluster that was not given a configuration yet.
var errNoConfig = &answer.Denied{Reason: answer.ErrNotFound, Text: "there is no configuration yet"}

func (a *API) getConfig(c echo.Context) error {
	v := a.opts.Versions.Active()
	if v == nil {
		return errNoConfig
	}
	return a.answerVersion(c, v, a.opts.Versions.DifferingFile())
}

func (a *API) getVersion(c echo.Context) error {
	rev, err := strconv.ParseUint(c.Param("rev"), 10, 64)
	if err != nil {
		return badRequest("rev must be the number of a version", "GET config/history lists them")
	}
	v, err := a.version(rev)
	if err != nil {
		return err
	}
	return a.answerVersion(c, v, "")
}

func (a *API) version(rev uint64) (*model.ConfigVersion, error) {
	v, ok, err := a.opts.Versions.Version(rev)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, &answer.Denied{Reason: answer.ErrNotFound, Text: "there is no version " + strconv.FormatUint(rev, 10)}
	}
	return v, nil
}

func (a *API) answerVersion(c echo.Context, v *model.ConfigVersion, differingFile string) error {
	masked, err := a.opts.Versions.Masked(v)
	if err != nil {
		return err
	}
	out := a.meta(v)
	out.YAML, out.DifferingFile = masked, differingFile
	for _, t := range v.Templates {
		out.Templates = append(out.Templates, Template{Name: t.Name, Text: string(t.Text)})
	}
	if len(v.Tocsin) > 0 {
		shown, err := config.Shown(v)
		if err != nil {
			return err
		}
		out.Tocsin = shown[config.ExtensionsFile]
		for _, f := range v.Teams {
			out.Teams = append(out.Teams, Template{Name: f.Name, Text: shown[config.TeamFile(f.Name)]})
		}
	}
	c.Response().Header().Set("ETag", strconv.Quote(strconv.FormatUint(v.Rev, 10)))
	answer.JSON(c.Response(), http.StatusOK, out)
	return nil
}

func (a *API) meta(v *model.ConfigVersion) ConfigVersion {
	active := a.opts.Versions.Active()
	return ConfigVersion{
		Rev: v.Rev, Hash: v.Hash(), Active: active != nil && active.Rev == v.Rev,
		Author: v.Author, Comment: v.Comment, At: model.AtMillis(v.Stamp),
	}
}

func (a *API) getHistory(c echo.Context) error {
	limit, err := limitOf(c)
	if err != nil {
		return err
	}
	versions, err := a.opts.Versions.History(limit)
	if err != nil {
		return err
	}
	out := struct {
		Versions []ConfigVersion `json:"versions"`
	}{[]ConfigVersion{}}
	for _, v := range versions {
		out.Versions = append(out.Versions, a.meta(v))
	}
	answer.JSON(c.Response(), http.StatusOK, out)
	return nil
}

// ConfigDiff is the answer of GET /config/diff.
type ConfigDiff struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	config.Diff
}

// getDiff compares two versions; without from the one before to, without to the
// active one.
func (a *API) getDiff(c echo.Context) error {
	to, err := a.versionParam(c, "to")
	if err != nil {
		return err
	}
	var from *model.ConfigVersion
	if c.QueryParam("from") != "" {
		from, err = a.versionParam(c, "from")
	} else {
		from, err = a.before(to)
	}
	if err != nil {
		return err
	}
	diff, err := config.Compare(from, to)
	if err != nil {
		return err
	}
	answer.JSON(c.Response(), http.StatusOK, ConfigDiff{From: revOf(from), To: revOf(to), Diff: diff})
	return nil
}

// versionParam is the version that a parameter names, or the active one.
func (a *API) versionParam(c echo.Context, name string) (*model.ConfigVersion, error) {
	text := c.QueryParam(name)
	if text == "" {
		if v := a.opts.Versions.Active(); v != nil {
			return v, nil
		}
		return nil, errNoConfig
	}
	rev, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return nil, badRequest(name+" must be the number of a version", "GET config/history lists them")
	}
	return a.version(rev)
}

// before is the version before v; nil if v is the oldest that is kept.
func (a *API) before(v *model.ConfigVersion) (*model.ConfigVersion, error) {
	all, err := a.opts.Versions.History(MaxLimit)
	if err != nil {
		return nil, err
	}
	for _, other := range all {
		if other.Rev < v.Rev {
			return other, nil
		}
	}
	return nil, nil
}

// Route is one route with those below it.
type Route struct {
	ID             string   `json:"id"`
	Receiver       string   `json:"receiver"`
	Matchers       []string `json:"matchers,omitempty"`
	Continue       bool     `json:"continue,omitempty"`
	GroupBy        []string `json:"group_by,omitempty"`
	GroupWait      string   `json:"group_wait"`
	GroupInterval  string   `json:"group_interval"`
	RepeatInterval string   `json:"repeat_interval"`
	Routes         []Route  `json:"routes,omitempty"`
}

// RouteOf is a route with those below it.
func RouteOf(r *route.Route) Route {
	out := Route{
		ID: r.ID, Receiver: r.Receiver, Continue: r.Continue, GroupBy: r.GroupBy,
		GroupWait: r.GroupWait.String(), GroupInterval: r.GroupInterval.String(), RepeatInterval: r.RepeatInterval.String(),
	}
	if r.GroupByAll {
		out.GroupBy = []string{"..."}
	}
	for _, m := range r.Matchers {
		out.Matchers = append(out.Matchers, m.String())
	}
	for _, child := range r.Routes {
		out.Routes = append(out.Routes, RouteOf(child))
	}
	return out
}

func (a *API) getRoutes(c echo.Context) error {
	v, tree, err := a.routes(c)
	if err != nil {
		return err
	}
	answer.JSON(c.Response(), http.StatusOK, struct {
		Rev   uint64 `json:"rev"`
		Route Route  `json:"route"`
	}{v, RouteOf(tree.Root())})
	return nil
}

// TakenRoute is a route that labels take.
type TakenRoute struct {
	ID             string   `json:"id"`
	Receiver       string   `json:"receiver"`
	GroupKey       string   `json:"group_key"`
	GroupWait      string   `json:"group_wait"`
	RepeatInterval string   `json:"repeat_interval"`
	MutedIn        []string `json:"muted_in,omitempty"`
	// Integrations are those of the receiver, if the version is the one that runs.
	Integrations []string `json:"integrations,omitempty"`
}

// Taken is where an alert goes, by a version of the configuration.
type Taken struct {
	Rev       uint64       `json:"rev"`
	Receivers []string     `json:"receivers"`
	Routes    []TakenRoute `json:"routes"`
}

// TakenBy is where an alert with these labels goes.
func TakenBy(tree *route.Tree, labels alert.Labels) (out Taken) {
	for _, r := range tree.Match(labels) {
		out.Routes = append(out.Routes, TakenRoute{
			ID: r.ID, Receiver: r.Receiver, GroupKey: r.GroupKey(r.GroupLabels(labels)),
			GroupWait: r.GroupWait.String(), RepeatInterval: r.RepeatInterval.String(), MutedIn: r.MuteTimeIntervals,
		})
		out.Receivers = append(out.Receivers, r.Receiver)
	}
	return out
}

// maxLabels bounds how many labels are tested.
const maxLabels = 128

// testRoutes says which receivers an alert with these labels reaches, one for
// each route that it takes.
func (a *API) testRoutes(c echo.Context) error {
	labels, err := labelParams(c.QueryParams()["label"])
	if err != nil {
		return err
	}
	v, tree, err := a.routes(c)
	if err != nil {
		return err
	}
	out := TakenBy(tree, labels)
	out.Rev = v
	if active := a.opts.Versions.Active(); active != nil && active.Rev == v {
		integrations := a.opts.Receivers.Running().Integrations
		for i := range out.Routes {
			out.Routes[i].Integrations = integrations[out.Routes[i].Receiver]
		}
	}
	answer.JSON(c.Response(), http.StatusOK, out)
	return nil
}

func labelParams(texts []string) (alert.Labels, error) {
	if len(texts) > maxLabels {
		return nil, badRequest(fmt.Sprintf("there are more than %d labels", maxLabels), "")
	}
	set := make(map[string]string)
	for _, text := range texts {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return nil, badRequest(fmt.Sprintf("label %q is not name=value", text), "give label=NAME=VALUE as often as there are labels")
		}
		if value != "" {
			set[name] = value
		}
	}
	return alert.NewLabels(set), nil
}

// routes is the routing tree of the version that the parameter rev names.
func (a *API) routes(c echo.Context) (uint64, *route.Tree, error) {
	v, err := a.versionParam(c, "rev")
	if err != nil {
		return 0, nil, err
	}
	tree, err := config.Routes(v)
	return v.Rev, tree, err
}
