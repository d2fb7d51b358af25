package notify

import (
	"fmt"
	"net/textproto"
	"slices"
	"strings"

	"tocsin/fsm/model"
)

// recipientError is an SMTP server's rejection of one recipient.
type recipientError struct {
	addr  string
	reply *textproto.Error
}

func (e recipientError) Error() string { return fmt.Sprintf("%s: %v", e.addr, e.reply) }

func (e recipientError) Unwrap() error { return e.reply }

// setRejected records the recipients that were rejected while others were accepted.
func (att *attempt) setRejected(rejected []recipientError) {
	if att == nil {
		return
	}
	att.mu.Lock()
	defer att.mu.Unlock()
	att.rejected = rejected
}

// rejectedRecipients describes a message that reached only some recipients. It returns a warning
// that lists the rejected ones, and the addresses whose rejection is temporary.
func (att *attempt) rejectedRecipients() (warning string, pending []string) {
	att.mu.Lock()
	defer att.mu.Unlock()
	var all []string
	for _, e := range att.rejected {
		all = append(all, e.Error())
		if !isPermanentSMTP(e) {
			pending = append(pending, e.addr)
		}
	}
	if len(all) > 0 {
		warning = "not delivered to " + strings.Join(all, "; ")
	}
	return warning, pending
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
	if dataSize(extended) > model.MaxDataBytes {
		return data // the pending recipients get the next message instead
	}
	return extended
}
