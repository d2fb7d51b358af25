package catalog

import (
	"maps"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/notify/response"
)

// Type is the record of one type of integration. It is shared and must not be modified.
type Type struct {
	Name string // as in Alertmanager's metrics, and in the key NAME_configs

	// These are YAML keys. Stored identities and addresses are hashes of their values, so changing a list repeats
	// notifications after the upgrade.

	Destination []string // determine where notifications go, and make up the identity
	Selectors   []string // tell integrations with one destination apart; most are credentials
	Account     []string // select a recipient at the destination, unlike credentials that only authenticate
	ServiceKeys []string // the first that is set selects the service that keeps the incident

	// These are fields of Alertmanager's configuration struct, by their Go names.

	IncidentKeys []string                // only a request with the same value resolves an incident
	Unsandboxed  []string                // if one is set, the notifier executes a text from elsewhere, such as a key file
	Required     []string                // the recipient gets nothing if one of their templates fails, despite Limits
	Unused       func(conf any) []string // returns those that the notifier ignores, given the others; may be nil

	// After a rejection, each further fallback leaves out one more of these lists of fields.

	Optional  []string // lists, links, appearance, and options that cause further requests
	Routing   []string // values by which the service's own rules may choose a recipient or an urgency
	Recipient []string // choose a recipient, but the service does not require them
	Priority  []string // left out last, because the message may then wake no one

	Limits   Limits
	Variants map[string]Limits     // replace Limits for some configurations
	Variant  func(conf any) string // returns the key in Variants; may be nil

	Timeout     time.Duration   // for a first send, on top of the timeout setting; 0 means DefaultTimeout
	MaxRequests int             // at a time, or 0; further sends don't start, or they would time out in the queue
	Responses   []response.Rule // the responses that mean more than their status

	KeepsIncidents bool   // an incident stays open until the service gets a resolved notification
	AcksIn         string // names the service in a warning, if it has acknowledgements of its own
	MayBeSwitch    bool   // it can feed a dead man's switch
	ReadsBody      bool   // the notifier needs the body of a 2xx response
	SerialSends    bool   // the notifier modifies itself while it sends
	UpdatesByPut   bool   // PUT requests are optional updates that follow an accepted message
	CachesToken    bool   // the notifier keeps an access token, even without OAuth 2.0
}

// Limits has the length-limited fields of a type by their path in its configuration, such as "Fields.Value".
type Limits map[string]Field

const (
	// DefaultTimeout lets a receiver take 50 s, and retries a hung request within a minute.
	DefaultTimeout = 55 * time.Second
	// DeduplicatedTimeout applies to services that merge the messages of one group or alert, so that
	// an early retry notifies no one twice. Webhooks are not among them: a receiver that was written
	// for Alertmanager ignores Idempotency-Key.
	DeduplicatedTimeout = 15 * time.Second
)

var (
	unknown     Type
	byName      = make(map[string]*Type)
	limitsByKey = make(map[string]Limits)
)

func init() {
	for _, t := range Types {
		byName[t.Name] = t
		limitsByKey[t.Name] = t.Limits
		for variant, limits := range t.Variants {
			limitsByKey[t.Name+"."+variant] = limits
		}
	}
}

// Names returns the names of all types, sorted.
func Names() []string { return slices.Sorted(maps.Keys(byName)) }

// Lookup returns the record for the name of a type, or for an identity such as "slack/4be1c2". The record is
// empty if Alertmanager has no such type, as for forwarding and pings.
func Lookup(name string) *Type {
	name, _, _ = strings.Cut(name, "/")
	if t, ok := byName[name]; ok {
		return t
	}
	return &unknown
}

// LimitsKey returns the name under which templates find the limits for conf, such as "telegram.HTML".
func (t *Type) LimitsKey(conf any) string {
	if t.Variant != nil && t.Variants[t.Variant(conf)] != nil {
		return t.Name + "." + t.Variant(conf)
	}
	return t.Name
}

// LimitsOf returns the limits for a result of [Type.LimitsKey].
func LimitsOf(key string) Limits { return limitsByKey[key] }
