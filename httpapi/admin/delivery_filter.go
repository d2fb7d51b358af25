package admin

import (
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// deliveryFilter selects deliveries by alert matchers. The history records groups rather than
// alerts, so a delivery matches if its group's labels match, or if the group currently contains a
// matching alert.
//
// For some deliveries, the filter cannot decide. For example, a group that has only an alertname
// label may or may not have contained an alert with instance="db1".
type deliveryFilter struct {
	matchers []*labels.Matcher
	// current holds the groups that contain a matching alert.
	current map[receiverAndLabels]bool
	// verdicts is keyed by group key.
	verdicts  map[string]*verdict
	undecided apitypes.UndecidedDeliveries
	// lastNamed holds the labels of the last group in undecided.
	lastNamed alert.Labels
}

// receiverAndLabels identifies a group across edits of its route.
type receiverAndLabels struct {
	receiver string
	labels   alert.Labels
}

// verdict is what a group's key tells. If the key lacks labels of the matchers, missing names them, and labels
// holds those of the group.
type verdict struct {
	isExcluded bool
	missing    []string
	labels     alert.Labels
}

// maxVerdicts limits the memory of one request.
const maxVerdicts = 20_000

func (a *API) newDeliveryFilter(ms []*labels.Matcher) *deliveryFilter {
	f := &deliveryFilter{matchers: ms, current: make(map[receiverAndLabels]bool), verdicts: make(map[string]*verdict)}
	filter := match.NewFilter(ms)
	matches := func(a *alert.Alert, _ dispatcher.AlertStatus) bool { return filter.Match(a.Labels) }
	for _, g := range a.svc.Dispatcher.Groups(dispatcher.GroupFilter{Alert: matches}) {
		f.current[receiverAndLabels{g.Receiver, g.Labels}] = true
	}
	return f
}

// keep reports whether a delivery matches, and counts it if that cannot be decided.
func (f *deliveryFilter) keep(key model.DeliveryKey) bool {
	v := f.verdicts[key.Group]
	if v == nil {
		if len(f.verdicts) == maxVerdicts {
			clear(f.verdicts)
		}
		v = f.judge(key.Group)
		f.verdicts[key.Group] = v
	}
	if len(v.missing) == 0 {
		return !v.isExcluded
	}
	if f.current[receiverAndLabels{key.Receiver, v.labels}] {
		return true
	}
	u := &f.undecided
	u.Count++
	for _, name := range v.missing {
		u.Labels = wording.AppendNew(u.Labels, name)
	}
	if len(u.Groups) == 0 || len(u.Groups) == 1 && v.labels != f.lastNamed {
		u.Groups = append(u.Groups, key.Group)
		f.lastNamed = v.labels
	}
	return false
}

func (f *deliveryFilter) judge(group string) *verdict {
	v, known := new(verdict), route.KnownLabels(group)
	for _, m := range f.matchers {
		switch value, has := known[m.Name]; {
		case m.Matches(value):
		case has:
			return &verdict{isExcluded: true}
		default:
			v.missing = append(v.missing, m.Name)
		}
	}
	if len(v.missing) > 0 {
		v.labels = alert.NewLabels(route.ParseKeyLabels(group))
	}
	return v
}
