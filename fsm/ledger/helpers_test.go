package ledger_test

import (
	"strings"

	"pgregory.net/rapid"

	"tocsin/fsm/model"
)

var testKey = model.DeliveryKey{Group: "{}:{}", Receiver: "team", Integration: "webhook"}

func token(name string) (t model.Token) {
	copy(t[:], name)
	return t
}

// alerts returns a set with one alert for each letter of text.
func alerts(text string) model.AlertSet {
	var hs []model.AlertHash
	for _, r := range strings.ReplaceAll(text, " ", "") {
		hs = append(hs, model.AlertHash(r))
	}
	return model.NewAlertSet(hs...)
}

func letters(s model.AlertSet) string {
	var b strings.Builder
	for _, h := range s {
		b.WriteRune(rune(h))
	}
	return b.String()
}

var (
	someAlerts = rapid.Custom(func(t *rapid.T) model.AlertSet {
		var s model.AlertSet
		for h := model.AlertHash('a'); h <= 'e'; h++ {
			if rapid.Bool().Draw(t, string(rune(h))) {
				s = append(s, h)
			}
		}
		return s
	})
	someStamp = rapid.Custom(func(t *rapid.T) model.Millis {
		return model.Millis(rapid.Int64Range(1, 100).Draw(t, "stamp"))
	})
)
