package doctor

import (
	"fmt"
	"net/http"
	"time"

	"tocsin/fsm/model"
)

// Forward is the result of posting an empty list of alerts to a forwarding target.
type Forward struct {
	Receiver string `json:"receiver"`
	Address  string `json:"address"`
	// Status is the HTTP status, or 0 if there was no response.
	Status int    `json:"status,omitempty"`
	Error  string `json:"error,omitempty"`
	// Ahead is how many seconds the target's clock is ahead of this node's clock.
	Ahead float64 `json:"clock_ahead_seconds"`
	// Valid is how many seconds a forwarded alert keeps firing in the target without a refresh.
	Valid float64 `json:"valid_seconds"`
}

// maxSiteSkew is how far the clocks of two clusters may differ without a warning.
const maxSiteSkew = 5 * time.Second

const clockFix = "run NTP in both clusters: `timedatectl set-ntp true`"

func absOffset(ahead float64) time.Duration { return (time.Duration(ahead) * time.Second).Abs() }

// checkForwards reports problems with the clusters to which a node forwards alerts.
func checkForwards(rep *report, n *Facts) {
	for _, t := range n.Forwards {
		target := fmt.Sprintf("%s (receiver %s)", t.Address, t.Receiver)
		offset := absOffset(t.Ahead)
		switch {
		case t.Status == http.StatusUnauthorized || t.Status == http.StatusForbidden:
			rep.fail(CheckForwards, n.name(), target+" rejects the token: "+t.Error,
				"run `tocsin token create NAME --role ingest` there, and put the token into the file that forward.http_config names")
		case t.Status == http.StatusNotFound:
			rep.fail(CheckForwards, n.name(), target+" has no /api/v2/alerts",
				"configure its base URL, with its route prefix if it has one; Alertmanager has had this API since 0.16")
		case t.Error != "":
			rep.fail(CheckForwards, n.name(), target+" does not accept alerts: "+t.Error,
				"check the address, that the target is running, and that the network allows the connection")
		case offset.Seconds() >= t.Valid/2:
			rep.fail(CheckForwards, n.name(),
				fmt.Sprintf("the clock of %s is %s off: alerts resolve there too early or too late", target, offset), clockFix)
		case offset >= maxSiteSkew:
			rep.warn(CheckForwards, n.name(), fmt.Sprintf("the clock of %s is %s off", target, offset), clockFix)
		}
	}
	if n.Looped > 0 {
		rep.warn(CheckForwards, n.name(),
			fmt.Sprintf("forwarded alerts came back to this cluster, or were forwarded more than five times: %d dropped since the node started",
				n.Looped),
			"make each cluster forward only its own alerts, and never to itself; see `tocsin help forwarding`")
	}
	if len(n.Forwards) > 0 {
		rep.okIfUnreported(CheckForwards, n.name(), "all forwarding targets accept alerts")
	}
}

// Partner describes the partner cluster, and how its configuration compares with this cluster's.
type Partner struct {
	model.PartnerStatus
	// Mutual is set if the partner cluster also has a partner configured.
	Mutual     bool `json:"mutual"`
	SameRoutes bool `json:"same_routes"`
	// Each group should match partner.home in exactly one of the two clusters. HomeInBoth holds the
	// labels of a group that matches in both, and HomeInNeither the labels of a group that matches
	// in neither. Each is empty if there is no such group.
	HomeInBoth    string `json:"home_in_both,omitempty"`
	HomeInNeither string `json:"home_in_neither,omitempty"`
}

// checkPartner reports problems with a node's link to the partner cluster.
func checkPartner(rep *report, n *Facts) {
	const opposite = `make partner.home of one cluster the opposite of the other's, such as region="us" and region!="us"`
	switch p, node := n.Partner, n.name(); {
	case p == nil:
	case p.Error != "":
		rep.fail(CheckPartner, node, p.Name+" is unreachable: "+p.Error,
			"run `tocsin status` there, and check partner.to and the token: `tocsin help sites`")
	case p.LastContact.IsZero():
		rep.unknown(CheckPartner, node, p.Name+" has not responded yet", "try again in a few seconds")
	case !p.Mutual:
		rep.fail(CheckPartner, node, p.Name+" has no partner, so it notifies this cluster's alerts, too", "add partner to its tocsin.yml")
	case !p.SameRoutes:
		rep.warn(CheckPartner, node, p.Name+" has different routes or receivers: where they differ, both clusters notify",
			"apply the same alertmanager.yml in both")
	case p.HomeInBoth != "":
		rep.warn(CheckPartner, node, "the group "+p.HomeInBoth+" is at home in both clusters, so it may be notified twice", opposite)
	case p.HomeInNeither != "":
		rep.warn(CheckPartner, node,
			"the group "+p.HomeInNeither+" is at home in neither cluster, so it is notified late and possibly twice", opposite)
	case absOffset(p.ClockAhead) >= maxSiteSkew:
		rep.warn(CheckPartner, node,
			fmt.Sprintf("the clock of %s is %s off: an older change of a silence may win", p.Name, absOffset(p.ClockAhead)), clockFix)
	default:
		rep.ok(CheckPartner, node, p.Name+" is connected, and has the same routes and receivers")
	}
}
