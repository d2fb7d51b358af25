package amimport

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/alertmanager/nflog/nflogpb"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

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
// notification for each key, sorted by key. It skips entries whose group or integration is not in
// the configuration. If the error is errCorrupt, the results cover the readable part of the log.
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
			last.Key = key
			if byKey[key].At < last.At {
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

// dataOf converts the data that an integration keeps between notifications. It truncates the data
// at model.MaxDataBytes.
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
		size += len(d.Key) + len(d.Str)
		if size > model.MaxDataBytes {
			break
		}
		out = append(out, d)
	}
	return out
}

func newKeyMapper(c *config.Config) keyMapper {
	return keyMapper{Routes: c.Routes, Identity: func(receiver, typ string, idx int) (string, bool) {
		r := c.Receivers[receiver]
		if r == nil {
			return "", false
		}
		for _, i := range r.Integrations {
			if i.Name() == typ && i.Index() == idx {
				return i.Identity(), true
			}
		}
		return "", false
	}}
}
