package doctor

import (
	"fmt"
	"net/http"
	"time"

	"tocsin/fsm/model"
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

// Partner is the partner cluster, and how its configuration fits this one's.
type Partner struct {
	model.PartnerStatus
	// Mutual: it has a partner, too.
	Mutual     bool `json:"mutual"`
	SameRoutes bool `json:"same_routes"`
	// HomeInBoth and HomeInNeither are the labels of one such group; empty if there is none.
	HomeInBoth    string `json:"home_in_both,omitempty"`
	HomeInNeither string `json:"home_in_neither,omitempty"`
}

// partner judges a node's link to the partner cluster.
func partner(f *found, n *Facts) {
	const opposite = `make partner.home of one cluster the opposite of the other's, such as region="us" and region!="us"`
	switch p, node := n.Partner, n.label(); {
	case p == nil:
	case p.Error != "":
		f.fail(CheckPartner, node, p.Name+" is not heard: "+p.Error, "run `tocsin status` there, and check partner.to and the token: `tocsin help two-sites`")
	case p.Heard.IsZero():
		f.unknown(CheckPartner, node, p.Name+" has not answered yet", "ask again in a few seconds")
	case !p.Mutual:
		f.fail(CheckPartner, node, p.Name+" has no partner, so it notifies this cluster's alerts, too", "add partner to its tocsin.yml")
	case !p.SameRoutes:
		f.warn(CheckPartner, node, p.Name+" has other routes or receivers: where they differ, both clusters notify", "apply the same alertmanager.yml in both")
	case p.HomeInBoth != "":
		f.warn(CheckPartner, node, "the group "+p.HomeInBoth+" is at home in both clusters, so it may be notified twice", opposite)
	case p.HomeInNeither != "":
		f.warn(CheckPartner, node, "the group "+p.HomeInNeither+" is at home in neither cluster, so it is notified late and may be twice", opposite)
	case offBy(p.ClockAhead) >= siteSkew:
		f.warn(CheckPartner, node, fmt.Sprintf("the clock of %s is %s off: an older change of a silence may win", p.Name, offBy(p.ClockAhead)), setClocks)
	default:
		f.ok(CheckPartner, node, p.Name+" is connected, and has the same routes and receivers")
	}
}
