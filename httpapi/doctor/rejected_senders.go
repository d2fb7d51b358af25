package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// RejectedSender is an address whose alerts a node recently rejected for lack of permission.
type RejectedSender struct {
	Address string `json:"address"`
	// Posts counts the rejected requests, and Last is the time of the latest. Reason is a value of
	// the "reason" label of tocsin_alert_posts_refused_total.
	Posts  int       `json:"posts"`
	Last   time.Time `json:"last"`
	Reason string    `json:"reason"`
}

// maxNamedSenders limits the number of addresses in a finding.
const maxNamedSenders = 3

// describeRejected returns the finding and the fix for rejected senders, which must be sorted
// newest first.
func describeRejected(all []RejectedSender) (finding, fix string) {
	posts := 0
	var from, reasons []string
	for i := range all {
		posts += all[i].Posts
		reasons = append(reasons, all[i].Reason)
		if i < maxNamedSenders {
			from = append(from, fmt.Sprintf("%s (%s)", all[i].Address, reasonText(all[i].Reason)))
		}
	}
	if more := len(all) - maxNamedSenders; more > 0 {
		from = append(from, fmt.Sprintf("%d more", more))
	}
	finding = fmt.Sprintf("%s rejected in the last 5 minutes, the last at %s, from %s: nobody is notified of these alerts",
		count(posts, "request with alerts was", "requests with alerts were"), all[0].Last.UTC().Format("15:04:05 MST"), strings.Join(from, ", "))
	return finding, "if the sender is a Prometheus, " + ingestFix(reasons)
}

// ingestFix explains how to give a token to a Prometheus server whose alerts are rejected for the
// given reasons.
//
// It also suggests anonymous access as a stopgap. That suggestion is omitted if every reason is a
// wrong role, because a valid token takes precedence over anonymous access.
func ingestFix(reasons []string) string {
	fix := "find or add a token with the ingest role and a secret_file under access.tokens in tocsin.yml, " +
		"copy the file to the Prometheus machine, " +
		"and add `authorization: {credentials_file: FILE}` under alertmanagers in prometheus.yml"
	if slices.ContainsFunc(reasons, func(r string) bool { return r != reasonRole }) {
		fix += ". Until then, `anonymous: operator` in the access block accepts alerts without a valid token, " +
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
func checkRejected(rep *report, n *Facts) {
	if len(n.Rejected) == 0 {
		rep.ok(CheckRejected, n.name(), "no alerts were rejected in the last 5 minutes")
		return
	}
	finding, fix := describeRejected(n.Rejected)
	rep.fail(CheckRejected, n.name(), finding, fix)
}
