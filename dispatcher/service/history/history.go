package history

import (
	"slices"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Query selects a part of the past. The zero Query selects everything that is retained.
type Query struct {
	// From and Until select the runs and cluster events that overlap this period. A zero time leaves
	// that side open. A selected run has all of its events, even those outside the period.
	From, Until time.Time
	// Group selects the runs that have or had this group ID.
	Group string
	// Receiver selects the runs that were routed, escalated or fell back to this receiver.
	Receiver string
	// Matchers select the runs with an alert that is known to match all of them.
	Matchers []*labels.Matcher
	// Match selects runs. It sees a run before Events and Muted are filled in, and may be nil.
	Match func(*Run) bool
	// NoOutages leaves out History.Outages and Event.Replaces, which take the deliveries of all groups to find.
	NoOutages bool
}

// History is the result of a Query. Its slices may be reordered, but the values that its runs point
// to are shared and must not be modified.
type History struct {
	// Runs is sorted by start, oldest first.
	Runs []*Run
	// Versions, QuorumLosses and Outages are sorted by time, oldest first. Only the period of
	// the Query applies to Versions and QuorumLosses. Outages covers the selected runs.
	Versions     []Version
	QuorumLosses []model.QuorumLoss
	Outages      []Outage
	// Acks holds all acknowledgements, newest first, whatever the Query selects. Some belong to no
	// run, because their alerts were never notified. The slice must not be reordered.
	Acks []*model.Ack
	// OtherNotes holds the selected notes of the period that belong to none of its runs, oldest first. A note
	// outlives the deliveries of its group, and a group that never notified has none.
	OtherNotes []*model.Note
	// Undecided counts the runs that are left out although they may match Query.Matchers.
	Undecided int
	// CompleteFrom is the time before which deliveries may be missing, because of the retention or a
	// limit. It is zero if none are.
	CompleteFrom time.Time
}

// Period is a part of a run. Until is zero if it lasts to the run's end, or to the present.
type Period struct{ From, Until time.Time }

// Version is a configuration version that became active.
type Version struct {
	Rev             uint64
	At              time.Time
	Author, Comment string
	// Rotations holds the version's rotations by name.
	Rotations map[string]*config.Rotation
	// Routes returns the version's routing tree, or nil if that is unknown.
	Routes func() (*route.Tree, error)
}

// Outage is a period in which every notification to an integration failed.
type Outage struct {
	Receiver, Integration string
	// From is the first failure. Until is the next success if that followed within half an hour, and
	// otherwise the last failure. Recovered is set if the next attempt succeeded, or if an edit
	// replaced the integration with one that did.
	From, Until time.Time
	Recovered   bool
	// Failures is the number of failed requests, and Error the error of the last one.
	Failures int
	Error    string
	Nodes    model.FailedNodes
	// FellBack is the number of runs that reached a fallback receiver meanwhile. FallbackTo names
	// those receivers.
	FellBack   int
	FallbackTo []string
	// Rotation is the rotation that the receiver was on call for, or empty.
	Rotation string
}

// Run is one group, from its first alert until its last alert ended.
type Run struct {
	// ID is the group's ID, Receiver the receiver of its route, and Group its ledger key. If a route
	// edit moved the run, they are the latest ones, and FormerIDs holds the earlier IDs.
	ID, Receiver, Group string
	FormerIDs           []string
	// ParallelIDs holds the IDs of the other groups that MergeParallelRuns has merged into the run.
	ParallelIDs []string

	// Start is when the first alert began to fire. End is when the last one ended, and zero if Open
	// is set. If EndUnknown is set, End is only the last time at which the group is known to have
	// fired, so show it with "or later".
	Start, End       time.Time
	Open, EndUnknown bool

	// Severity is that of the most severe alert. Name is the name of its rule, and Title its summary.
	Severity    alert.Severity
	Name, Title string
	Where       describe.Location
	// Labels holds the group's labels and the labels that its alerts share. Long lists are cut.
	Labels alert.Labels
	// Alerts holds the labels of some of the alerts, to search by. It has all firing alerts of an
	// open run. Use Matches instead of reading it.
	Alerts []alert.Labels
	// AlertHashes is parallel to Alerts, whose labels may be too incomplete to compute it.
	AlertHashes []model.AlertHash
	// Firing is the part of Alerts that fires now. It is empty unless the run is open.
	Firing       []alert.Labels
	firingHashes model.AlertSet
	// Hashes identifies the alerts in Alerts. Partial is set if the run is known to have had other
	// alerts, or if labels are missing.
	Hashes  model.AlertSet
	Partial bool
	// Count is the largest number of alerts that are known to have fired at once.
	Count int
	// Unacked holds the periods in which the run is known to have had an alert that was neither
	// acknowledged nor muted. They may overlap. It is empty if the run was never acknowledged.
	Unacked []Period
	// PartlyAcked is set if an open run has such alerts now, and either an acknowledged alert still fires
	// or none of them was ever acknowledged. Any other run has it if the records show such an alert
	// beside an acknowledged one, after the last acknowledgement.
	PartlyAcked bool
	// Answer is the acknowledgement that stopped the run's notifications, or nil: the first that nobody
	// ended while the run fired, and that no repeat or escalation followed.
	Answer *model.Ack
	// Gaps holds the periods in which this node saw no alert of the run fire, oldest first. The run
	// continued, because an alert fired before the receiver was told of the end.
	Gaps []Period
	// Notes holds the notes that were added to the run, or to its group before the next run.
	Notes []*model.Note

	// Events is sorted by time, oldest first.
	Events []Event
	// Muted holds the known periods in which all alerts were muted, oldest first. They do not
	// overlap.
	Muted []Mute

	versions []Version
	allAcks  []*model.Ack
	// span is the evidence, for details that few callers need.
	span *span
}

// Matches reports whether match accepts the run's labels, or the labels of one of its known alerts.
func (r *Run) Matches(match func(alert.Labels) bool) bool {
	for _, ls := range r.Alerts {
		if match(ls) {
			return true
		}
	}
	return len(r.Alerts) == 0 && match(r.Labels)
}

// HasID reports whether the run is or was that of the group with the given ID.
func (r *Run) HasID(id string) bool {
	return r.ID == id || slices.Contains(r.FormerIDs, id) || slices.Contains(r.ParallelIDs, id)
}

// First returns the run's first event of one of the kinds, or nil.
func (r *Run) First(kinds ...Kind) *Event {
	for i := range r.Events {
		for _, k := range kinds {
			if r.Events[i].Kind == k {
				return &r.Events[i]
			}
		}
	}
	return nil
}

// Reached reports whether any receiver accepted a notification of firing alerts.
func (r *Run) Reached() bool { return r.First(Notified, Escalated, FellBack) != nil }

// MayBeInherited reports whether an Alertmanager or another cluster may have notified the run: it began before this
// cluster, or a receiver was told only of its end.
func (r *Run) MayBeInherited() bool {
	return Predates(r.Start, r.versions) || r.First(NotifiedResolved) != nil && !r.Reached() && r.First(Failed) == nil
}

// Predates reports whether t is before the cluster's first configuration. versions is sorted oldest first.
func Predates(t time.Time, versions []Version) bool {
	return len(versions) > 0 && versions[0].Rev == 1 && t.Before(versions[0].At)
}

// Kind is the kind of an Event.
type Kind uint8

// The kinds of events. Pings and refreshes of forwarded alerts are not events.
const (
	// Notified means that a receiver accepted a notification of firing alerts.
	Notified Kind = iota + 1
	// Escalated and FellBack replace Notified for the first notification that an escalation or
	// fallback receiver accepted.
	Escalated
	FellBack
	// NotifiedResolved means that a receiver accepted a notification without firing alerts.
	NotifiedResolved
	// Forwarded means that another cluster accepted new or resolved alerts.
	Forwarded
	// Failed means that a notification failed, or that its sender stopped responding. Failed retries
	// share one event, at the time of the last.
	Failed
	// Acknowledged means that a user acknowledged some or all of the alerts.
	Acknowledged
	// AckEnded means that an acknowledgement expired or was ended while the group still fired.
	AckEnded
	// Silenced means that a silence began to mute the group.
	Silenced
	// Rerouted means that a configuration version changed the group's route.
	Rerouted
	// Ended means that the last alert ended. A run whose end is unknown has no such event.
	Ended
)

// IsNotification reports whether a receiver accepted a notification. Forwarding does not count.
func (k Kind) IsNotification() bool { return k >= Notified && k <= NotifiedResolved }

// Event is something that happened to a run.
type Event struct {
	Kind Kind
	At   time.Time
	// Delivery is set for the kinds from Notified to Failed. It has the receiver, the integration,
	// the reason, the error and the cause of an escalation.
	Delivery *model.Delivery
	// Replaces lists the failing integrations of the receiver that an edit has replaced with that of Delivery.
	Replaces []string
	// Ack is set for Acknowledged and AckEnded. It has the author, the comment and the end.
	Ack *model.Ack
	// Partly is set for AckEnded if the acknowledgement went on for other alerts of the run.
	Partly bool
	// Silence is set for Silenced.
	Silence *model.Silence
	// Reroute is set for Rerouted.
	Reroute *Reroute
}

// Reroute describes how the route of a firing group changed.
type Reroute struct {
	// From and To are the receivers before and after. They may be equal.
	From, To string
	// Rev is the version that made the change.
	Rev uint64
	// Moves reports whether the change applies to an alert, because an edit can split or merge groups.
	Moves func(alert.Labels) bool
}

// MuteKind is the reason why a group was muted.
type MuteKind uint8

// The reasons.
const (
	BySilence MuteKind = iota + 1
	ByInhibition
	ByTimeInterval
	OutsideTimeInterval
)

// Mute is a period in which a group was muted.
type Mute struct {
	Kind MuteKind
	// Until is zero if the group is still muted.
	From, Until time.Time
	// By is the silence's author, the name of the inhibiting alert, or the names of the time
	// intervals. It is empty if that is unknown.
	By string
	// Silence is set for BySilence, unless the silence has been deleted.
	Silence *model.Silence
}
