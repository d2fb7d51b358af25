// Package amimport imports the silences and the notification log of an Alertmanager.
//
// # Corrupt files
//
// Alertmanager refuses to start if a file ends in the middle of a record. This package imports
// everything before that point and logs the error, because some silences are better than none.
// Invalid records are skipped, and logged with the reason.
//
// # Matching notifications to receivers
//
// Alertmanager identifies an integration by its position in the receiver, whereas Tocsin identifies
// it by its destination. It identifies a group by route and labels, which several routes may share.
// The log can therefore be interpreted only with the configuration that Alertmanager ran, or one
// that lists the integrations in the same order.
package amimport

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/nflog/nflogpb"
	"github.com/prometheus/alertmanager/silence/silencepb"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"tocsin/dispatcher/route"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// Limits on a file. A file that exceeds them is treated as corrupt from that point on.
const (
	maxRecords     = 1 << 20
	maxRecordBytes = 16 << 20
)

var (
	// errCorrupt reports that a file cannot be read to its end.
	errCorrupt = errors.New("the rest of the file cannot be read")
	// errTooManyRecords reports that a file exceeds maxRecords.
	errTooManyRecords = fmt.Errorf("there are more than %d records", maxRecords)
)

// skipped describes a record that is not imported.
type skipped struct {
	// Record is a silence ID, or a group and its receiver.
	Record string
	Reason string
}

// forEachRecord decodes each length-prefixed record of r into a message from empty, and passes it
// to do. Any error wraps errCorrupt.
func forEachRecord[M proto.Message](r io.Reader, empty func() M, do func(M)) error {
	in := bufio.NewReader(r)
	options := protodelim.UnmarshalOptions{MaxSize: maxRecordBytes}
	for n := 1; ; n++ {
		m := empty()
		err := options.UnmarshalFrom(in, m)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("%w: record %d: %w", errCorrupt, n, err)
		case n > maxRecords:
			return fmt.Errorf("%w: %w", errCorrupt, errTooManyRecords)
		}
		do(m)
	}
}

// millis converts t, and returns 0 if it is missing or invalid.
func millis(t *timestamppb.Timestamp) model.Millis {
	if t == nil || t.CheckValid() != nil || t.AsTime().IsZero() {
		return 0
	}
	return model.MillisOf(t.AsTime())
}

// origin is the sender that the ledger records for all imported notifications.
const origin model.NodeID = "alertmanager"

// epoch is the same for all imported overlays, which use their timestamps as sequence numbers.
const epoch = 1

// overlay returns the overlay that merges t into entry, which is nil if the ledger has no entry for
// the key. It returns false if entry is at least as recent as t.
//
// Between Alertmanagers, the newest notification replaces all earlier ones. The same applies here
// if entry holds only imported data. Otherwise, alerts that Tocsin has sent and t does not mention
// end up in doubt.
func (t *notification) overlay(entry *model.Entry) (model.Overlay, bool) {
	o := model.Overlay{
		Key: t.Key, Origin: origin, Epoch: epoch, Seq: uint64(t.At), Stamp: t.At,
		Must: t.Firing, Resolved: t.Resolved, Data: t.Data,
	}
	if entry == nil {
		return o, true
	}
	if entry.Stamp >= t.At {
		return model.Overlay{}, false
	}
	o.BaseRev, o.BaseGen = entry.Rev, entry.Gen
	if !isOnlyImported(entry) {
		o.Maybe = entry.Must.Union(entry.Maybe).Minus(t.Firing).Minus(t.Resolved)
		o.Resolved = entry.Resolved.Minus(t.Firing).Union(t.Resolved)
	}
	return o, true
}

// isOnlyImported reports whether everything in e came from an Alertmanager.
func isOnlyImported(e *model.Entry) bool {
	for _, s := range e.Branches {
		if s.Origin != origin && !s.Absent {
			return false
		}
	}
	return len(e.Branches) > 0
}

// readSilences decodes Alertmanager's silences file, and returns the silences sorted by ID. Expired
// silences are included if they ended within retention before now. Silences that Tocsin cannot
// represent are skipped. If the error is errCorrupt, the results cover the readable part.
func readSilences(r io.Reader, now, retention model.Millis) ([]model.Silence, []skipped, error) {
	byID := make(map[string]model.Silence)
	var out []skipped
	err := forEachRecord(r, func() *silencepb.MeshSilence { return new(silencepb.MeshSilence) }, func(m *silencepb.MeshSilence) {
		s, reason := convertSilence(m.Silence)
		switch {
		case reason != "":
			out = append(out, skipped{Record: m.GetSilence().GetId(), Reason: reason})
		case s.EndsAt+retention < now:
			// Alertmanager's next garbage collection would drop it.
		default:
			byID[s.ID] = s // the last record of an ID wins
		}
	})
	all := slices.SortedFunc(maps.Values(byID), func(a, b model.Silence) int { return cmp.Compare(a.ID, b.ID) })
	return all, out, err
}

// convertSilence converts p, or returns the reason why it cannot be imported.
func convertSilence(p *silencepb.Silence) (model.Silence, string) {
	if p == nil || p.Id == "" {
		return model.Silence{}, "it has no ID"
	}
	if len(p.ReceiverMatcherSets) > 0 {
		return model.Silence{}, "it applies to some receivers only, which Tocsin does not support; importing it would mute too much"
	}
	s := model.Silence{
		ID: p.Id, CreatedBy: p.CreatedBy, Comment: p.Comment,
		StartsAt: millis(p.StartsAt), EndsAt: millis(p.EndsAt), UpdatedAt: millis(p.UpdatedAt),
	}
	if len(p.Comments) > 0 { // written by Alertmanager before 0.6
		s.Comment, s.CreatedBy = p.Comments[0].GetComment(), p.Comments[0].GetAuthor()
	}
	sets := p.MatcherSets
	if len(sets) == 0 {
		sets = []*silencepb.MatcherSet{{Matchers: p.Matchers}}
	}
	for _, set := range sets {
		matchers, reason := convertMatchers(set.GetMatchers())
		if reason != "" {
			return model.Silence{}, reason
		}
		s.MatcherSets = append(s.MatcherSets, matchers)
	}
	for _, name := range slices.Sorted(maps.Keys(p.Annotations)) {
		s.Annotations = append(s.Annotations, model.Pair{Name: name, Value: p.Annotations[name]})
	}
	if s.EndsAt < s.StartsAt {
		return model.Silence{}, "it ends before it starts"
	}
	if err := silence.Validate(&s); err != nil {
		return model.Silence{}, strings.TrimPrefix(err.Error(), silence.ErrInvalid.Error()+": ")
	}
	return s, ""
}

func convertMatchers(ps []*silencepb.Matcher) ([]model.Matcher, string) {
	var out []model.Matcher
	for _, p := range ps {
		m := model.Matcher{Name: p.GetName(), Value: p.GetPattern()}
		switch p.GetType() {
		case silencepb.Matcher_EQUAL:
			m.Type = model.MatchEqual
		case silencepb.Matcher_REGEXP:
			m.Type = model.MatchRegexp
		case silencepb.Matcher_NOT_EQUAL:
			m.Type = model.MatchNotEqual
		case silencepb.Matcher_NOT_REGEXP:
			m.Type = model.MatchNotRegexp
		default:
			return nil, "it has a matcher of an unknown kind"
		}
		out = append(out, m)
	}
	return out, ""
}

// notification is the last notification that an Alertmanager sent to one integration for one group.
type notification struct {
	Key model.DeliveryKey
	// At is when the notification succeeded.
	At               model.Millis
	Firing, Resolved model.AlertSet
	Data             model.Data
}

// keyMapper maps entries of the notification log to delivery keys.
type keyMapper struct {
	Routes *route.Tree
	// Identity returns the identity of a receiver's integration of type typ with the zero-based
	// index idx, or false if there is none.
	Identity func(receiver, typ string, idx int) (string, bool)
}

// readNotifications decodes Alertmanager's notification log, and returns the newest unexpired
// notification for each key, sorted by key. Entries that match no group or integration are skipped.
// If the error is errCorrupt, the results cover the readable part.
func readNotifications(r io.Reader, mapper keyMapper, now model.Millis) ([]notification, []skipped, error) {
	byKey := make(map[model.DeliveryKey]notification)
	var out []skipped
	err := forEachRecord(r, func() *nflogpb.MeshEntry { return new(nflogpb.MeshEntry) }, func(m *nflogpb.MeshEntry) {
		e := m.Entry
		if expires := millis(m.ExpiresAt); expires > 0 && expires < now {
			return // Alertmanager's next garbage collection would drop it
		}
		keys, reason := mapper.keys(e)
		if reason != "" {
			out = append(out, skipped{Record: nameOf(e), Reason: reason})
			return
		}
		last := notification{
			At: millis(e.Timestamp), Firing: setOf(e.FiringAlerts), Data: dataOf(e.ReceiverData),
		}
		last.Resolved = setOf(e.ResolvedAlerts).Minus(last.Firing)
		for _, key := range keys {
			if last.Key = key; byKey[key].At < last.At {
				byKey[key] = last
			}
		}
	})
	all := slices.SortedFunc(maps.Values(byKey), func(a, b notification) int { return a.Key.Compare(b.Key) })
	return all, out, err
}

// keys returns the delivery keys that e applies to, or the reason why there are none.
func (b *keyMapper) keys(e *nflogpb.Entry) ([]model.DeliveryKey, string) {
	to := e.GetReceiver()
	switch {
	case e == nil || to == nil || len(e.GroupKey) == 0:
		return nil, "it names no group or no receiver"
	case millis(e.Timestamp) == 0:
		return nil, "it has no time"
	case to.Idx > math.MaxInt32:
		return nil, "it names no integration"
	}
	groups := b.Routes.LedgerKeys(string(e.GroupKey), to.GroupName)
	if len(groups) == 0 {
		return nil, "no route of the configuration has such groups for this receiver"
	}
	identity, ok := b.Identity(to.GroupName, to.Integration, int(to.Idx))
	if !ok {
		return nil, "the receiver has no such integration in the configuration"
	}
	keys := make([]model.DeliveryKey, len(groups))
	for i, g := range groups {
		keys[i] = model.DeliveryKey{Group: g, Receiver: to.GroupName, Integration: identity}
	}
	return keys, ""
}

func nameOf(e *nflogpb.Entry) string {
	to := e.GetReceiver()
	return fmt.Sprintf("%s of %s/%s[%d]", e.GetGroupKey(), to.GetGroupName(), to.GetIntegration(), to.GetIdx())
}

func setOf(hashes []uint64) model.AlertSet {
	all := make([]model.AlertHash, len(hashes))
	for i, h := range hashes {
		all[i] = model.ImportedHash(h)
	}
	return model.NewAlertSet(all...)
}

// dataOf converts the data that an integration keeps between notifications, up to
// model.MaxDataBytes.
func dataOf(kept map[string]*nflogpb.ReceiverDataValue) model.Data {
	var out model.Data
	size := 0
	for _, key := range slices.Sorted(maps.Keys(kept)) {
		d := model.Datum{Key: key}
		switch v := kept[key].GetValue().(type) {
		case *nflogpb.ReceiverDataValue_StrVal:
			d.Kind, d.Str = model.DatumStr, v.StrVal
		case *nflogpb.ReceiverDataValue_IntVal:
			d.Kind, d.Int = model.DatumInt, v.IntVal
		case *nflogpb.ReceiverDataValue_DoubleVal:
			d.Kind, d.Float = model.DatumFloat, v.DoubleVal
		default:
			continue
		}
		if size += len(d.Key) + len(d.Str); size > model.MaxDataBytes {
			break
		}
		out = append(out, d)
	}
	return out
}
