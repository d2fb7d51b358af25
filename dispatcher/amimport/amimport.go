// Package amimport reads what an Alertmanager left in its data folder: its
// silences and its notification log.
//
// It owns the two file formats and what their records become: silences of ours,
// and what receivers were last sent as it stands in the ledger. It must not know
// how either gets into the cluster, nor the folder: it is given readers. It never
// writes.
//
// # Damage
//
// Alertmanager refuses to start on a file that ends in the middle of a record.
// Here everything before the damage is taken, and the damage is said, because
// half of the silences are better than none. A record that makes no sense is left
// out with its reason.
//
// # Whose entry is it
//
// Alertmanager knows an integration by its place in the receiver's list, Tocsin
// by what it is; a group by its route and labels, which several routes may share.
// So the log means something only beside a configuration: that with which the
// Alertmanager ran, or one in which the receivers' lists are in the same order.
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

// Bounds of a file. What is beyond them is not read, and said as damage.
const (
	MaxRecords     = 1 << 20
	MaxRecordBytes = 16 << 20
)

var (
	// ErrDamaged says that a file cannot be read to its end.
	ErrDamaged = errors.New("the rest of the file cannot be read")
	// ErrTooMany says that a file has more records than are read.
	ErrTooMany = fmt.Errorf("there are more than %d records", MaxRecords)
)

// LeftOut is a record that is not taken, and why.
type LeftOut struct {
	// What names the record: a silence's ID, or a group with its receiver.
	What string
	Why  string
}

// each reads records, each behind its length, until the file ends. The message
// that make gives is filled and handed to do. Error: ErrDamaged.
func each[M proto.Message](r io.Reader, empty func() M, do func(M)) error {
	in := bufio.NewReader(r)
	options := protodelim.UnmarshalOptions{MaxSize: MaxRecordBytes}
	for n := 1; ; n++ {
		m := empty()
		err := options.UnmarshalFrom(in, m)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("%w: record %d: %w", ErrDamaged, n, err)
		case n > MaxRecords:
			return fmt.Errorf("%w: %w", ErrDamaged, ErrTooMany)
		}
		do(m)
	}
}

// millis is a time of a record; 0 if there is none, or none that can be.
func millis(t *timestamppb.Timestamp) model.Millis {
	if t == nil || t.CheckValid() != nil || t.AsTime().IsZero() {
		return 0
	}
	return model.MillisOf(t.AsTime())
}

// Origin stands for all Alertmanagers in the ledger, as the sender.
const Origin model.NodeID = "alertmanager"

// epoch is that of all overlays of Origin: their times number them.
const epoch = 1

// Overlay is what was sent as the ledger takes it in, beside entry, which is what
// it has of the key, or nil. False if the ledger knows as much already: of the
// same time or a later one.
//
// Between Alertmanagers the youngest message counts and says all, and so it is
// here as long as nobody but Alertmanagers sent something. What nodes of ours
// have sent before it and it does not speak of is in doubt after it, as after any
// message that came from elsewhere.
func (t *Notification) Overlay(entry *model.Entry) (model.Overlay, bool) {
	o := model.Overlay{
		Key: t.Key, Origin: Origin, Epoch: epoch, Seq: uint64(t.At), Stamp: t.At,
		Must: t.Firing, Resolved: t.Resolved, Data: t.Data,
	}
	if entry == nil {
		return o, true
	}
	if entry.Stamp >= t.At {
		return model.Overlay{}, false
	}
	o.BaseRev, o.BaseGen = entry.Rev, entry.Gen
	if !inherited(entry) {
		o.Maybe = entry.Must.Union(entry.Maybe).Minus(t.Firing).Minus(t.Resolved)
		o.Resolved = entry.Resolved.Minus(t.Firing).Union(t.Resolved)
	}
	return o, true
}

// inherited reports whether all that an entry says was taken over.
func inherited(e *model.Entry) bool {
	for _, s := range e.Branches {
		if s.Origin != Origin && !s.Absent {
			return false
		}
	}
	return len(e.Branches) > 0
}

// Silences reads an Alertmanager's file of silences: all that are kept at now,
// expired ones included, ascending by ID. Those that mean something else here, or
// nothing, are left out and said. Error: ErrDamaged, beside what could be read.
//
// retention is how long a silence is kept after its end.
func Silences(r io.Reader, now, retention model.Millis) ([]model.Silence, []LeftOut, error) {
	byID := make(map[string]model.Silence)
	var out []LeftOut
	err := each(r, func() *silencepb.MeshSilence { return new(silencepb.MeshSilence) }, func(m *silencepb.MeshSilence) {
		s, why := silenceOf(m.Silence)
		switch {
		case why != "":
			out = append(out, LeftOut{What: m.GetSilence().GetId(), Why: why})
		case s.EndsAt+retention < now:
			// Alertmanager would forget it at its next cleaning up.
		default:
			byID[s.ID] = s // of an ID that is there twice the last counts
		}
	})
	all := slices.SortedFunc(maps.Values(byID), func(a, b model.Silence) int { return cmp.Compare(a.ID, b.ID) })
	return all, out, err
}

// silenceOf is a silence of ours, or why there is none.
func silenceOf(p *silencepb.Silence) (model.Silence, string) {
	if p == nil || p.Id == "" {
		return model.Silence{}, "it has no ID"
	}
	if len(p.ReceiverMatcherSets) > 0 {
		return model.Silence{}, "it is for some receivers only, which Tocsin has no word for; without that it would mute more than it should"
	}
	s := model.Silence{
		ID: p.Id, CreatedBy: p.CreatedBy, Comment: p.Comment,
		StartsAt: millis(p.StartsAt), EndsAt: millis(p.EndsAt), UpdatedAt: millis(p.UpdatedAt),
	}
	if len(p.Comments) > 0 { // of versions before 0.6
		s.Comment, s.CreatedBy = p.Comments[0].GetComment(), p.Comments[0].GetAuthor()
	}
	sets := p.MatcherSets
	if len(sets) == 0 {
		sets = []*silencepb.MatcherSet{{Matchers: p.Matchers}}
	}
	for _, set := range sets {
		matchers, why := matchersOf(set.GetMatchers())
		if why != "" {
			return model.Silence{}, why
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

func matchersOf(ps []*silencepb.Matcher) ([]model.Matcher, string) {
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

// Notification is the last one that an Alertmanager sent to a receiver for one group.
type Notification struct {
	Key model.DeliveryKey
	// At is when the notification had succeeded.
	At               model.Millis
	Firing, Resolved model.AlertSet
	Data             model.Data
}

// Book says what the entries of a notification log are called here.
type Book struct {
	Routes *route.Tree
	// Identity is the identity of the integration of a receiver that is the
	// idx-th of its type, from 0; false if there is none.
	Identity func(receiver, typ string, idx int) (string, bool)
}

// Log reads an Alertmanager's notification log: what is kept at now, the youngest
// of each key, ascending by key. What no group or integration of the book can
// answer to is left out and said. Error: ErrDamaged, beside what could be read.
func Log(r io.Reader, book Book, now model.Millis) ([]Notification, []LeftOut, error) {
	byKey := make(map[model.DeliveryKey]Notification)
	var out []LeftOut
	err := each(r, func() *nflogpb.MeshEntry { return new(nflogpb.MeshEntry) }, func(m *nflogpb.MeshEntry) {
		e := m.Entry
		if expires := millis(m.ExpiresAt); expires > 0 && expires < now {
			return // Alertmanager would forget it at its next cleaning up
		}
		keys, why := book.keys(e)
		if why != "" {
			out = append(out, LeftOut{What: nameOf(e), Why: why})
			return
		}
		last := Notification{
			At: millis(e.Timestamp), Firing: setOf(e.FiringAlerts), Data: dataOf(e.ReceiverData),
		}
		last.Resolved = setOf(e.ResolvedAlerts).Minus(last.Firing)
		for _, key := range keys {
			if last.Key = key; byKey[key].At < last.At {
				byKey[key] = last
			}
		}
	})
	all := slices.SortedFunc(maps.Values(byKey), func(a, b Notification) int { return a.Key.Compare(b.Key) })
	return all, out, err
}

// keys are the keys of ours that an entry speaks of, or why there are none.
func (b *Book) keys(e *nflogpb.Entry) ([]model.DeliveryKey, string) {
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

// dataOf is what an integration kept between its messages, up to the bound of
// the ledger.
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
