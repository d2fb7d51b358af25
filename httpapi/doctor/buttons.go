package doctor

import (
	"fmt"
	"time"
)

// lastingConflict is how long Telegram must report a conflict before it counts. A short one is
// normal when another node takes over.
const lastingConflict = time.Minute

// checkButtons reports the chat services from which the listening node receives no presses.
func checkButtons(rep *report, n *Facts) {
	b := n.Node.Buttons
	if b == nil || b.Listener != n.name() {
		return
	}
	for _, p := range b.Problems {
		since := p.Since.UTC().Format(time.DateTime + " UTC")
		switch {
		case !p.Conflict:
			rep.warn(CheckButtons, n.name(), fmt.Sprintf("the node has been unable to receive button presses from %s for %s since %s: %s",
				p.Service, p.Receiver, since, p.Error),
				"check the token and the network; meanwhile another node takes over if it can; see `tocsin help buttons`")
		case n.Time.Sub(p.Since.Time) >= lastingConflict:
			rep.warn(CheckButtons, n.name(),
				fmt.Sprintf("something else has been taking the updates of the Telegram bot of %s since %s (409 Conflict), "+
					"so button presses may be lost", p.Receiver, since),
				"give each cluster its own bot, and remove the bot's webhook; during a partition, this is expected")
		}
	}
	if len(b.Problems) == 0 {
		rep.okIfUnreported(CheckButtons, n.name(), "the node listens for button presses")
	}
}
