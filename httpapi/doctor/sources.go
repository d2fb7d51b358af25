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

// Sources remembers who posts alerts to this node. Safe for concurrent use.
type Sources struct {
	mu   sync.Mutex // guards seen
	seen map[string]*Source
}

// maxSources bounds those that are remembered; the one that was silent longest
// goes.
const maxSources = 512

// NewSources knows nobody yet.
func NewSources() *Sources { return &Sources{seen: make(map[string]*Source)} }

// Posted notes a message of alerts. It takes what one of them says of its source:
// one message is one source's.
func (s *Sources) Posted(a *alert.Alert, now time.Time) {
	if a.GeneratorURL == "" {
		return // not every sender says where an alert comes from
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

// List is all of them by name.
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

// host is the host:port of a URL, "" if it has none, without an allocation.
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
	// maxTwins bounds the alerts that are compared: what a misconfigured
	// source does it does to all of its alerts.
	maxTwins = 5000
	// maxValues bounds the values that are named.
	maxValues = 5
)

// twinKey is an alert without one of its labels.
type twinKey struct {
	label string
	rest  uint64
}

// twins are the alerts of one key.
type twins struct {
	values  []string
	example string
}

// FindTwins looks for labels in which alerts differ that are the same otherwise,
// where that can only be a mistake: the label names the replica of a Prometheus.
// Prometheus's alert_relabel_configs are there to drop such a label.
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

// add puts the alert without one of its labels where its twins are.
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

// namesReplica reports whether a label is one of those that tell the replicas of
// the same Prometheus apart. Others, such as instance or cluster, tell different
// things apart, also where two alerts differ in nothing else.
func namesReplica(label string) bool {
	label = strings.ToLower(label)
	return strings.Contains(label, "replica") ||
		slices.Contains([]string{"prometheus", "prometheus_server", "prometheus_instance", "prom", "ruler", "scraper"}, label)
}

// Refused is an address whose posts of alerts a node refused because it had no token or
// of a role, within access.PostsWindow.
type Refused struct {
	Address string `json:"address"`
	// Posts is how often, Last when last, Reason why as the metrics have it.
	Posts  int       `json:"posts"`
	Last   time.Time `json:"last"`
	Reason string    `json:"reason"`
}

// namedRefused is how many addresses are named.
const namedRefused = 3

// refusedWords are what is wrong and the next step, where posts were refused, which
// are given the newest first.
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
	finding = fmt.Sprintf("%d posts of alerts were refused in the last 5 minutes, the last at %s, from %s: no one is notified of their alerts",
		posts, all[0].Last.UTC().Format("15:04:05 MST"), strings.Join(from, ", "))
	return finding, "if that is a Prometheus, " + IngestFix(reasons...)
}

// IngestFix is how a Prometheus gets a token whose posts are refused for one of these reasons;
// without any, because it had no token. Permissions for requests without a token do not help a
// sender whose token has the wrong role.
func IngestFix(reasons ...string) string {
	fix := "`tocsin token create prometheus --role ingest --to prometheus.token` on a node makes its token; " +
		"put the file on its machine, and `authorization: {credentials_file: FILE}` below alertmanagers in prometheus.yml"
	if len(reasons) == 0 || slices.ContainsFunc(reasons, func(r string) bool { return r != reasonRole }) {
		fix += ". Until then `tocsin access set --anonymous operator` takes alerts from all who have no valid token, " +
			"and lets everybody read and change silences, too"
	}
	return fix
}

// reasonRole is that of a token or user of another role.
const reasonRole = "role"

func reasonText(reason string) string {
	switch reason {
	case "no_token":
		return "no token"
	case reasonRole:
		return "a token or user of another role"
	case "expired_token":
		return "an expired token"
	case "unknown_token":
		return "an unknown token"
	case "throttled":
		return "too many wrong tokens"
	default:
		return reason
	}
}

// refusals judges whether somebody's alerts are refused.
func refusals(f *found, n *Facts) {
	if len(n.Refused) == 0 {
		f.ok(CheckRefused, n.label(), "none was refused in the last 5 minutes")
		return
	}
	finding, fix := refusedWords(n.Refused)
	f.fail(CheckRefused, n.label(), finding, fix)
}

// Failing is an integration of a receiver to which nothing gets through lately.
type Failing struct {
	Receiver    string `json:"receiver"`
	Integration string `json:"integration"`
	// Partly: messages do get through, but not to everybody or not whole.
	Partly bool `json:"partly,omitempty"`
	// Times is how often sending failed since it last succeeded, as far as the
	// rows go back that were looked at; Since is the first of these times.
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

// failingFor is how old the newest failure may be: retries come every few
// minutes at the most.
const failingFor = 15 * time.Minute

// partlyFor is the same for a message that did not reach everybody: the next one may
// be a repetition.
const partlyFor = 24 * time.Hour

// FindFailing looks through rows of the delivery history, newest first.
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

// deliveries judges what became of messages. All nodes have the same history, so
// the one that has most of it speaks for all.
func deliveries(f *found, nodes []*Facts) {
	if len(nodes) == 0 {
		return
	}
	newest := slices.MaxFunc(nodes, func(a, b *Facts) int { return cmp.Compare(a.Applied, b.Applied) })
	for _, x := range newest.Failing {
		since := fmt.Sprintf("%s/%s since %s, %d times: %s", x.Receiver, x.Integration, x.Since.UTC().Format(time.DateTime+" UTC"), x.Times, x.Error)
		if x.Partly {
			f.warn(CheckDeliveries, "", "messages are shortened, or do not reach everybody, at "+since, "`tocsin deliveries` has every message")
			continue
		}
		f.fail(CheckDeliveries, "", "nothing gets through to "+since, "`tocsin deliveries --outcome failed` has every try; what is due goes on being tried")
	}
	for _, n := range nodes {
		for _, s := range n.SlowSends {
			f.warn(CheckDeliveries, n.label(), fmt.Sprintf("%s/%s has not responded for %d s (sends waiting: %d)", s.Receiver, s.Integration, s.Seconds, s.Sends),
				"check the receiver; a send that reaches its deadline is retried, and `tocsin deliveries` shows it")
		}
	}
	f.unlessSaidAnywhere(CheckDeliveries, "what was sent lately got through")
}
