package notify

import (
	"cmp"
	"regexp"
	"strings"
	"unicode/utf8"

	"tocsin/dispatcher/notify/render"
)

const (
	// maxSMSLen is the length of one SMS.
	maxSMSLen = 160
	// maxSignedSMSLen is the length of two segments, each of which loses seven characters to a header.
	// A signed link would leave too little of one SMS to name what broke.
	maxSignedSMSLen = 2 * (maxSMSLen - 7)
)

var (
	// notInSMS matches spaces, and the symbols outside GSM's basic set, any of which turns one SMS into
	// three. So do most non-Latin letters, but three SMS are better than one that nobody can read.
	notInSMS = regexp.MustCompile(`[^\pL\pM\p{Nd}.,:;/%()+=?!'"#&*@<>$_-]+`)
	// labelName matches the name in a location's name=value part.
	labelName = regexp.MustCompile(`(^| )[\w.]+=`)
)

// smsText replaces the symbols that an SMS lacks.
func smsText(text string) string {
	text = strings.ReplaceAll(text, "\ufe0f", "") // part of an emoji, though classed with the accents
	return strings.TrimSpace(notInSMS.ReplaceAllString(render.ASCIIPunctuation(text), " "))
}

// smsLocation fits a location into width characters. It drops the names of labels first.
func smsLocation(where string, width int) string {
	where = smsText(where)
	if utf8.RuneCountInString(where) > width {
		where = labelName.ReplaceAllString(where, "$1")
	}
	return render.TruncateValue(where, width)
}

// shortText returns the summary as one SMS, without the location's examples. If space runs out, it
// omits the link first, and then shortens the title. A signed link is always kept, and may take a second
// segment. It replaces the time, which its page shows.
func (s *summary) shortText(examples string, degraded bool) string {
	where := strings.ReplaceAll(s.where, "https://", "")
	if examples != "" {
		where = strings.Replace(where, " "+examples, "", 1)
	}
	length := utf8.RuneCountInString
	head := strings.ToUpper(s.state)
	title := cmp.Or(smsText(s.title), smsText(s.rule))
	tail := s.since
	if degraded {
		head += ", NO QUORUM"
	}
	room := maxSMSLen
	switch {
	case s.isSigned:
		room = max(maxSMSLen, maxSignedSMSLen-1-len(s.ackURL))
		tail = smsLocation(where, max(room/2, room-length(head+": "+title+". ")))
	case where != "":
		tail = smsLocation(where, max(56, room-length(head+": "+title+". , "+tail))) + ", " + tail
	}
	head = smsText(head) + ": "
	if tail != "" {
		tail = ". " + smsText(tail)
	}
	text := render.TruncateValue(head+render.TruncateValue(title, max(20, room-length(head)-length(tail)))+tail, room)
	linkFits := s.ackURL != "" && length(text)+1+len(s.ackURL) <= maxSMSLen
	if s.isSigned || linkFits {
		text += " " + s.ackURL
	}
	return text
}
