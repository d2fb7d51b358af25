package cli

import (
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// printPreview prints nothing if the output format is JSON.
func (con *console) printPreview(p *model.MessagePreview) {
	for _, g := range p.Groups {
		con.printf("Group %s of %s\n", oneLine(g.GroupKey), oneLine(g.Receiver))
		if g.IncidentKey != "" {
			con.printf("Incident key: %s\n", g.IncidentKey)
		}
		con.printf("\n")
		if len(g.Messages) == 0 {
			con.printf("No integration would get a message now. `tocsin why` shows the cause.\n\n")
		}
		for _, m := range g.Messages {
			con.printf("# %s of %s: %s\n", wording.Integration(m.Integration), oneLine(m.Receiver), m.Reason)
			con.printOutcome(m.Error, m.Warning, m.Requests)
		}
	}
	for _, note := range p.Notes {
		con.printf("%s\n", note)
	}
	con.printf("Nothing was sent.\n")
}
