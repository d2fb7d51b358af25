package render

// These route labels tell the templates about a message. Alertmanager's template data has no other
// place for that.
const (
	// LabelPlain is "true" if a digest replaces the texts that fail, or with LabelShort all texts.
	LabelPlain = "tocsin_plain"
	// LabelShort is "true" if each text is cut to maxShortLen, and values such as the URLs of images are omitted.
	LabelShort = "tocsin_short"
	// LabelDegraded is "true" if the message is sent without a quorum.
	LabelDegraded = "tocsin_degraded"
	// LabelEscalation is "escalated" or "fallback". Other messages do not have it.
	LabelEscalation = "tocsin_escalation"
	// LabelEscalationText is the note for a title, as in "escalated: no ack from oncall in 15m".
	LabelEscalationText = "tocsin_escalation_text"
	// LabelURL is the link to the group. It is part of the summary.
	LabelURL = "tocsin_url"
)
