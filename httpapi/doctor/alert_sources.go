package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// minPosts is the number of posts needed to judge a source. With fewer posts, it is too early
	// to conclude that the source skips a node.
	minPosts = 20
	// sourceTimeout is how long a source may go without posting to a node before it counts as
	// skipping that node.
	sourceTimeout = 5 * time.Minute
)

// checkSources reports sources that post to only some nodes. Nodes share their alerts, so this is
// harmless at first. But the alerts are lost if the receiving nodes fail.
func checkSources(rep *report, nodes []*Facts) {
	if len(nodes) < 2 {
		return
	}
	enoughPosts := false
	for name, activity := range groupBySource(nodes) {
		if activity.posts < minPosts {
			continue
		}
		enoughPosts = true
		var missed []string
		for _, n := range nodes {
			source, seen := activity.byNode[string(n.Node.ID)]
			// A node that has just started may not have received a post yet.
			if n.Time.Sub(n.Node.Started.Time) < sourceTimeout && !seen || seen && activity.last.Sub(source.Last) < sourceTimeout {
				continue
			}
			missed = append(missed, n.name())
		}
		if len(missed) > 0 {
			slices.Sort(missed)
			rep.warn(CheckSources, "", fmt.Sprintf("%s posts its alerts to some nodes, but not to %s", name, strings.Join(missed, ", ")),
				"list every node under alerting.alertmanagers of that Prometheus, and allow it to reach port 9093; "+
					"otherwise its alerts are lost when the nodes that receive them fail")
		}
	}
	switch {
	case enoughPosts:
		rep.okIfUnreported(CheckSources, "", "all sources post to all nodes")
	default:
		rep.unknown(CheckSources, "", fmt.Sprintf("not enough data yet: no Prometheus has posted %d times, counting all nodes", minPosts),
			"Prometheus posts only while an alert fires; try again after one has fired for several minutes")
	}
}

// sourceActivity summarizes the posts of one source to all nodes.
type sourceActivity struct {
	posts  uint64
	last   time.Time
	byNode map[string]Source // by node ID
}

func groupBySource(nodes []*Facts) map[string]*sourceActivity {
	out := map[string]*sourceActivity{}
	for _, n := range nodes {
		for _, s := range n.Sources {
			if s.Name == "" || n.Time.Sub(s.Last) > sourceTimeout*2 {
				continue // The source is unknown, or has stopped posting to this node.
			}
			h := out[s.Name]
			if h == nil {
				h = &sourceActivity{byNode: map[string]Source{}}
				out[s.Name] = h
			}
			h.posts += s.Posts
			h.byNode[string(n.Node.ID)] = s
			if s.Last.After(h.last) {
				h.last = s.Last
			}
		}
	}
	return out
}

// checkReplicaLabels reports labels that differ between replicas of a Prometheus server, and
// thereby turn one alert into several.
func checkReplicaLabels(rep *report, nodes []*Facts) {
	worst := map[string]ReplicaLabel{}
	for _, n := range nodes {
		for _, t := range n.ReplicaLabels {
			if t.Alerts > worst[t.Label].Alerts {
				worst[t.Label] = t
			}
		}
	}
	for _, label := range slices.Sorted(maps.Keys(worst)) {
		t := worst[label]
		rep.warn(CheckReplicas, "", fmt.Sprintf("%s from another only in the label %s (%s), such as %s: people may be notified twice",
			count(t.Alerts, "alert differs", "alerts differ"), label, strings.Join(t.Values, ", "), t.Example),
			fmt.Sprintf("if the label names the sender, and not what is monitored, drop it: in Thanos Ruler with --alert.label-drop=%[1]s, "+
				"in every Prometheus with alerting: { alert_relabel_configs: [{ action: labeldrop, regex: %[1]s }] }", label))
	}
	if len(nodes) > 0 {
		rep.okIfUnreported(CheckReplicas, "", "no alert is duplicated by a replica label")
	}
}
