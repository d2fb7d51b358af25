package model

// Subject describes the alerts of a notification, so that the history can show and find them after
// they have ended. Its text is cut to MaxSubjectBytes.
type Subject struct {
	// Start is when the group's oldest firing alert began to fire.
	Start Millis `cbor:"1,keyasint,omitempty"`
	// First is set if the route's receiver knew no firing alert of the group.
	First bool `cbor:"2,keyasint,omitempty"`
	// Title and Where say what is wrong and where. Title is empty if it equals the alert name.
	// Where is empty if there is one alert, and the labels below say the same.
	Title string   `cbor:"3,keyasint,omitempty"`
	Where []string `cbor:"4,keyasint,omitempty"`
	// Shared holds the labels that all alerts have, except those in the group key. Names and values
	// alternate.
	Shared []string `cbor:"5,keyasint,omitempty"`
	// Alerts holds some of the alerts. The first is the most severe of those new to the receiver, if any.
	Alerts []SubjectAlert `cbor:"6,keyasint,omitempty"`
	// Cut is set if labels were left out.
	Cut bool `cbor:"7,keyasint,omitempty"`
}

// SubjectAlert is one alert of a Subject.
type SubjectAlert struct {
	Hash AlertHash `cbor:"1,keyasint,omitempty"`
	// Labels holds the alert's other labels, in the form of Subject.Shared.
	Labels []string `cbor:"2,keyasint,omitempty"`
}

// MaxSubjectBytes limits Subject.Size.
const MaxSubjectBytes = 200

// subjectAlertBytes is what an alert adds to Subject.Size, apart from its labels.
const subjectAlertBytes = 12

// Size returns the approximate size of s in the state, in bytes.
func (s *Subject) Size() int {
	n := len(s.Title) + textSize(s.Where) + textSize(s.Shared)
	for _, a := range s.Alerts {
		n += subjectAlertBytes + textSize(a.Labels)
	}
	return n
}

func textSize(texts []string) (n int) {
	for _, t := range texts {
		n += 1 + len(t)
	}
	return n
}
