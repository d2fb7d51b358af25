package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/nflog"
	"github.com/prometheus/alertmanager/nflog/nflogpb"
	"github.com/prometheus/client_golang/prometheus"

	"tocsin/fsm/model"
)

// PersistentData returns the part of an integration's data that describes something still open at
// the service. When a group starts over with a first notification, only this part is kept.
func PersistentData(data model.Data) model.Data {
	var out model.Data
	for _, d := range data {
		if strings.HasPrefix(d.Key, openPrefix) {
			out = append(out, d)
		}
	}
	return out
}

func datum(data model.Data, key string) string {
	for _, d := range data {
		if d.Key == key {
			return d.Str
		}
	}
	return ""
}

// withDatum returns a copy of data in which the key has the given value. An empty value removes the
// key. If the result would exceed model.MaxDataBytes, it returns the data unchanged.
func withDatum(data model.Data, key, value string) model.Data {
	out := slices.DeleteFunc(slices.Clone(data), func(d model.Datum) bool { return d.Key == key })
	if value != "" {
		out = append(out, model.Datum{Key: key, Kind: model.DatumStr, Str: value})
	}
	if out.Size() > model.MaxDataBytes {
		return data
	}
	slices.SortFunc(out, func(a, b model.Datum) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// dataAfterSend returns the integration's data after m was delivered.
func (i *Integration) dataAfterSend(m *Message, s *nflog.Store) model.Data {
	data, err := dataOf(s)
	if err == nil && data.Size() > model.MaxDataBytes {
		err = fmt.Errorf("%d bytes exceed the limit of %d", data.Size(), model.MaxDataBytes)
	}
	if err != nil {
		i.logger.Warn("Failed to save integration data", "err", err)
		return m.previousData()
	}
	return data
}

// storeOf converts data to the type that Alertmanager's notifiers read and write.
func storeOf(data model.Data) *nflog.Store {
	s := nflog.NewStore(nil)
	for _, d := range data {
		switch d.Kind {
		case model.DatumInt:
			s.SetInt(d.Key, d.Int)
		case model.DatumFloat:
			s.SetFloat(d.Key, d.Float)
		case model.DatumStr:
			s.SetStr(d.Key, d.Str)
		}
	}
	return s
}

// dataOf returns the contents of a store. A store cannot list its keys, so dataOf writes it to a
// scratch notification log and reads the entry back.
func dataOf(s *nflog.Store) (model.Data, error) {
	const key = "scratch"
	log, err := nflog.New(nflog.Options{Retention: time.Hour, Metrics: prometheus.NewRegistry()})
	if err != nil {
		return nil, fmt.Errorf("read integration data: %w", err)
	}
	receiver := &nflogpb.Receiver{GroupName: key, Integration: key}
	if err := log.Log(receiver, key, nil, nil, nil, s, 0); err != nil {
		return nil, fmt.Errorf("read integration data: %w", err)
	}
	entries, err := log.Query(nflog.QGroupKey(key), nflog.QReceiver(receiver))
	if err != nil || len(entries) != 1 {
		return nil, fmt.Errorf("read integration data: %d entries: %w", len(entries), err)
	}
	var data model.Data
	for name, value := range entries[0].ReceiverData {
		data = append(data, datumOf(name, value))
	}
	slices.SortFunc(data, func(a, b model.Datum) int { return cmp.Compare(a.Key, b.Key) })
	return data, nil
}

func datumOf(name string, value *nflogpb.ReceiverDataValue) model.Datum {
	switch v := value.GetValue().(type) {
	case *nflogpb.ReceiverDataValue_IntVal:
		return model.Datum{Key: name, Kind: model.DatumInt, Int: v.IntVal}
	case *nflogpb.ReceiverDataValue_DoubleVal:
		return model.Datum{Key: name, Kind: model.DatumFloat, Float: v.DoubleVal}
	default:
		return model.Datum{Key: name, Kind: model.DatumStr, Str: value.GetStrVal()}
	}
}

// pendingDatum is the data key for the addresses that temporarily rejected the last message. They
// are separated by spaces.
const pendingDatum = "tocsin.later"

// HasPendingRecipients reports whether an integration's data lists recipients that have yet to get
// its last message. See Message.PendingOnly.
func HasPendingRecipients(data model.Data) bool { return len(pendingRecipients(data)) > 0 }

func pendingRecipients(data model.Data) []string {
	for _, d := range data {
		if d.Key == pendingDatum {
			return strings.Split(d.Str, " ")
		}
	}
	return nil
}

// withPending returns a copy of data with a new list of pending recipients.
func withPending(data model.Data, pending []string) model.Data {
	data = slices.DeleteFunc(slices.Clone(data), func(d model.Datum) bool { return d.Key == pendingDatum })
	if len(pending) == 0 {
		return data
	}
	extended := append(data, model.Datum{Key: pendingDatum, Kind: model.DatumStr, Str: strings.Join(pending, " ")})
	if extended.Size() > model.MaxDataBytes {
		return data // the pending recipients get the next message instead
	}
	return extended
}
