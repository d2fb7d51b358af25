package doctor

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// Sources tracks the clients that post alerts to this node. It is safe for concurrent use.
type Sources struct {
	mu   sync.Mutex // guards seen
	seen map[string]*Source
}

// maxSources limits the number of tracked sources. The least recently seen source is evicted.
const maxSources = 512

// NewSources returns an empty Sources.
func NewSources() *Sources { return &Sources{seen: make(map[string]*Source)} }

// Record counts one request, given any of its alerts. All alerts of a request come from the same
// source.
func (s *Sources) Posted(a *alert.Alert, now time.Time) {
	if a.GeneratorURL == "" {
		return // The generator URL is optional.
	}
	name := host(a.GeneratorURL)
	if name == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	one := s.seen[name]
	if one == nil {
		s.makeRoom()
		one = &Source{Name: strings.Clone(name), First: now}
		s.seen[one.Name] = one
	}
	one.Posts++
	one.Last = now
}

func (s *Sources) makeRoom() {
	if len(s.seen) < maxSources {
		return
	}
	var oldest *Source
	for _, one := range s.seen {
		if oldest == nil || one.Last.Before(oldest.Last) {
			oldest = one
		}
	}
	delete(s.seen, oldest.Name)
}

// List returns all sources, sorted by name.
func (s *Sources) List() []Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []Source
	for _, one := range s.seen {
		out = append(out, *one)
	}
	slices.SortFunc(out, func(a, b Source) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// hostOf returns the host and port of a URL, or "" if it has none. Unlike url.Parse, it does not
// allocate.
func host(url string) string {
	_, rest, ok := strings.Cut(url, "://")
	if !ok {
		return ""
	}
	if i := strings.IndexAny(rest, "/?#"); i >= 0 {
		rest = rest[:i]
	}
	if i := strings.LastIndexByte(rest, '@'); i >= 0 {
		rest = rest[i+1:]
	}
	if len(rest) > 255 {
		return ""
	}
	return rest
}

const (
	// maxComparedAlerts limits the work. A sample is enough, because a misconfigured source labels
	// all of its alerts.
	maxTwins = 5000
	// maxValues limits the number of label values in a finding.
	maxValues = 5
)

// duplicateKey identifies an alert without one of its labels.
type twinKey struct {
	label string
	rest  uint64
}

// duplicates describes the alerts that share a duplicateKey.
type twins struct {
	values  []string
	example string
}

// findReplicaLabels returns the replica labels in which otherwise identical alerts differ, most
// duplicates first. Prometheus should drop such labels with alert_relabel_configs.
func FindTwins(alerts iter.Seq[*alert.Alert]) []Twin {
	groups := map[twinKey]*twins{}
	n := 0
	for a := range alerts {
		if n++; n > maxTwins {
			break
		}
		for name, value := range a.Labels.All() {
			add(groups, a, name, value)
		}
	}
	found := map[string]*Twin{}
	for key, g := range groups {
		if len(g.values) < 2 {
			continue
		}
		t := found[key.label]
		if t == nil {
			t = &Twin{Label: key.label, Example: g.example}
			found[key.label] = t
		}
		t.Alerts += len(g.values) - 1
		t.Example = min(t.Example, g.example)
		t.Values = append(t.Values, g.values...)
		slices.Sort(t.Values)
		t.Values = slices.Compact(t.Values)
		t.Values = t.Values[:min(len(t.Values), maxValues)]
	}
	var out []Twin
	for _, t := range found {
		out = append(out, *t)
	}
	slices.SortFunc(out, func(a, b Twin) int { return cmp.Or(cmp.Compare(b.Alerts, a.Alerts), cmp.Compare(a.Label, b.Label)) })
	return out
}

// addDuplicate adds a to its group if name is a replica label.
func add(groups map[twinKey]*twins, a *alert.Alert, name, value string) {
	if !namesReplica(name) {
		return
	}
	key := twinKey{name, uint64(a.Labels.HashSelected(func(n string) bool { return n != name }))}
	g := groups[key]
	if g == nil {
		g = &twins{example: a.Name()}
		groups[key] = g
	}
	g.values = insert(g.values, value)
}

func insert(list []string, s string) []string {
	if slices.Contains(list, s) || len(list) > 64 {
		return list
	}
	return append(list, s)
}

// isReplicaLabel reports whether label is commonly used to distinguish Prometheus replicas. Labels
// such as instance or cluster are not: alerts that differ only in them are about different things.
func namesReplica(label string) bool {
	label = strings.ToLower(label)
	return strings.Contains(label, "replica") ||
		slices.Contains([]string{"prometheus", "prometheus_server", "prometheus_instance", "prom", "ruler", "scraper"}, label)
}

// RejectedSender is an address whose alerts a node recently rejected for lack of permission.
type Refused struct {
	Address string `json:"address"`
	// Posts counts the rejected requests, and Last is the time of the latest. Reason has the same
	// values as the metric's label.
	Posts  int       `json:"posts"`
	Last   time.Time `json:"last"`
	Reason string    `json:"reason"`
}

// maxNamedSenders limits the number of addresses in a finding.
const namedRefused = 3

// describeRejected returns the finding and the fix for rejected senders, which must be sorted
// newest first.
func refusedWords(all []Refused) (finding, fix string) {
	posts := 0
	var from, reasons []string
	for i := range all {
		posts += all[i].Posts
		reasons = append(reasons, all[i].Reason)
		if i < namedRefused {
			from = append(from, fmt.Sprintf("%s (%s)", all[i].Address, reasonText(all[i].Reason)))
		}
	}
	if more := len(all) - namedRefused; more > 0 {
		from = append(from, fmt.Sprintf("%d more", more))
	}
	finding = fmt.Sprintf("%d requests with alerts were rejected in the last 5 minutes, the last at %s, from %s: nobody is notified of these alerts",
		posts, all[0].Last.UTC().Format("15:04:05 MST"), strings.Join(from, ", "))
	return finding, "if the sender is a Prometheus, " + IngestFix(reasons...)
}

// IngestFix explains how to give a token to a Prometheus that is rejected for the given reasons. No
// reasons means that it has no token. Anonymous access is not suggested if all senders have a token
// with the wrong role, because it would not help them.
func IngestFix(reasons ...string) string {
	fix := "run `tocsin token create prometheus --role ingest --to prometheus.token` on a node, " +
		"copy the file to the Prometheus machine, and add `authorization: {credentials_file: FILE}` under alertmanagers in prometheus.yml"
	if len(reasons) == 0 || slices.ContainsFunc(reasons, func(r string) bool { return r != reasonRole }) {
		fix += ". Until then, `tocsin access set --anonymous operator` accepts alerts without a valid token, " +
			"but also lets anyone read and change silences"
	}
	return fix
}

// reasonRole is the reason for rejecting a token or user that has the wrong role.
const reasonRole = "role"

func reasonText(reason string) string {
	switch reason {
	case "no_token":
		return "no token"
	case reasonRole:
		return "wrong role"
	case "expired_token":
		return "an expired token"
	case "unknown_token":
		return "an unknown token"
	case "throttled":
		return "too many invalid tokens"
	default:
		return reason
	}
}

// checkRejected reports senders whose alerts are rejected.
func refusals(f *found, n *Facts) {
	if len(n.Refused) == 0 {
		f.ok(CheckRefused, n.label(), "no alerts were rejected in the last 5 minutes")
		return
	}
	finding, fix := refusedWords(n.Refused)
	f.fail(CheckRefused, n.label(), finding, fix)
}

// FailingIntegration is an integration whose recent notifications have failed.
type Failing struct {
	Receiver    string `json:"receiver"`
	Integration string `json:"integration"`
	// Partly is set if notifications are delivered, but truncated or not to all recipients.
	Partly bool `json:"partly,omitempty"`
	// Times counts the failures since the last success, within the inspected history. Since is the
	// time of the first of them.
	Times int       `json:"times"`
	Since time.Time `json:"since"`
	Error string    `json:"error"`
}

// SlowSend describes the sends to one integration that have long been in flight on a node.
type SlowSend struct {
	Receiver    string `json:"receiver"`
	Integration string `json:"integration"`
	// Sends is their number, and Seconds is the age of the oldest.
	Sends   int `json:"sends"`
	Seconds int `json:"seconds"`
}

// failureWindow is the maximum age of the latest failure. Retries are at most a few minutes apart.
const failingFor = 15 * time.Minute

// partialFailureWindow replaces failureWindow for partial failures, which are not retried until the
// next repeat.
const partlyFor = 24 * time.Hour

// findFailing returns the failing integrations in a delivery history that is sorted newest first.
func FindFailing(rows []model.Delivery, now time.Time) []Failing {
	type way struct{ receiver, integration string }
	through, failing := map[way]bool{}, map[way]*Failing{}
	for i := range rows {
		d := &rows[i]
		w := way{d.Key.Receiver, d.Key.Integration}
		if through[w] {
			continue
		}
		at, f := d.Stamp.Time(), failing[w]
		switch partly := d.Outcome == model.OutcomeSent && d.Error != ""; {
		case d.Outcome == model.OutcomeExpired:
			continue
		case d.Outcome == model.OutcomeSent && !partly, f != nil && f.Partly != partly:
			through[w] = true
			continue
		case f == nil && now.Sub(at) > failingFor && !(partly && now.Sub(at) <= partlyFor):
			continue
		case f == nil:
			f = &Failing{Receiver: w.receiver, Integration: w.integration, Partly: partly, Error: d.Error}
			failing[w] = f
		}
		f.Times, f.Since = f.Times+1, at
	}
	out := make([]Failing, 0, len(failing))
	for _, f := range failing {
		out = append(out, *f)
	}
	slices.SortFunc(out, func(a, b Failing) int {
		return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Integration, b.Integration))
	})
	return out
}

// checkDeliveries reports failing and slow integrations. The delivery history is replicated, so
// failures are taken from the node with the highest applied index.
func deliveries(f *found, nodes []*Facts) {
	if len(nodes) == 0 {
		return
	}
	newest := slices.MaxFunc(nodes, func(a, b *Facts) int { return cmp.Compare(a.Node.Applied, b.Node.Applied) })
	for _, x := range newest.Failing {
		since := fmt.Sprintf("%s/%s since %s, %d times: %s", x.Receiver, x.Integration, x.Since.UTC().Format(time.DateTime+" UTC"), x.Times, x.Error)
		if x.Partly {
			f.warn(CheckDeliveries, "", "notifications are truncated or miss some recipients at "+since, "`tocsin deliveries` lists every notification")
			continue
		}
		f.fail(CheckDeliveries, "", "notifications have been failing for "+since, "`tocsin deliveries --outcome failed` lists every attempt; Tocsin keeps retrying")
	}
	for _, n := range nodes {
		for _, s := range n.SlowSends {
			f.warn(CheckDeliveries, n.label(), fmt.Sprintf("%s/%s has not responded for %d s (sends waiting: %d)", s.Receiver, s.Integration, s.Seconds, s.Sends),
				"check the receiver; a send that reaches its deadline is retried, and `tocsin deliveries` shows it")
		}
	}
	f.unlessSaidAnywhere(CheckDeliveries, "recent notifications were delivered")
}
