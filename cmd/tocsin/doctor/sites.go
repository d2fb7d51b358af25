package doctor

import (
	"fmt"
	"net/http"
	"time"
)

// Forward is what an address that alerts are forwarded to answers to a post without alerts.
type Forward struct {
	Receiver string `json:"receiver"`
	Address  string `json:"address"`
	// Status is that of HTTP, 0 if there was no answer.
	Status int    `json:"status,omitempty"`
	Error  string `json:"error,omitempty"`
	// Ahead is how far its clock is ahead, Valid how long alerts fire there, in seconds.
	Ahead float64 `json:"clock_ahead_seconds"`
	Valid float64 `json:"valid_seconds"`
}

// siteSkew is how far the clocks of two clusters may differ without a warning.
const siteSkew = 5 * time.Second

const setClocks = "run NTP in both clusters: `timedatectl set-ntp true`"

func offBy(ahead float64) time.Duration { return (time.Duration(ahead) * time.Second).Abs() }

// forwards judges the clusters that a node forwards alerts to.
func forwards(f *found, n *Facts) {
	for _, t := range n.Forwards {
		target := fmt.Sprintf("%s (receiver %s)", t.Address, t.Receiver)
		off := offBy(t.Ahead)
		switch {
		case t.Status == http.StatusUnauthorized || t.Status == http.StatusForbidden:
			f.fail(CheckForwards, n.label(), target+" refuses the token: "+t.Error,
				"run `tocsin token create NAME --role ingest` there, and put the token into the file that forward.http_config names")
		case t.Status == http.StatusNotFound:
			f.fail(CheckForwards, n.label(), target+" has no /api/v2/alerts",
				"give its base URL, with its route prefix if it has one; Alertmanager has this API since 0.16")
		case t.Error != "":
			f.fail(CheckForwards, n.label(), target+" takes no alerts: "+t.Error, "is the address right, does it run, is the way there open?")
		case off.Seconds() >= t.Valid/2:
			f.fail(CheckForwards, n.label(), fmt.Sprintf("the clock of %s is %s off: alerts resolve there too early or too late", target, off), setClocks)
		case off >= siteSkew:
			f.warn(CheckForwards, n.label(), fmt.Sprintf("the clock of %s is %s off", target, off), setClocks)
		}
	}
	if n.Looped > 0 {
		f.warn(CheckForwards, n.label(), fmt.Sprintf("forwarded alerts came back to this cluster, or were forwarded more than five times: %d dropped since the node started", n.Looped),
			"have each cluster forward only its own alerts, and to no address of its own: `tocsin help forwarding`")
	}
	if len(n.Forwards) > 0 {
		f.unlessSaid(CheckForwards, n.label(), "all addresses that it forwards to take alerts")
	}
}
