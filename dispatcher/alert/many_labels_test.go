package alert_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"tocsin/dispatcher/alert"
)

func TestTooManyNames(t *testing.T) {
	for _, field := range []string{"labels", "annotations"} {
		for count, want := range map[int]int{1000: 0, 1001: 1} {
			t.Run(fmt.Sprint(count, field), func(t *testing.T) {
				posted := map[string]map[string]string{"labels": {"a": "b"}}
				posted[field] = make(map[string]string)
				for i := range count {
					posted[field][fmt.Sprint("n", i)] = "v"
				}
				body, _ := json.Marshal([]any{posted, map[string]any{"labels": map[string]string{"real": "alert"}}})
				b, err := alert.NewDecoder(alert.DecoderOptions{}).Decode(body, arrival)
				if err != nil || b.Rejected() != want {
					t.Errorf("Decode() rejected %d alerts (error: %v), want %d", b.Rejected(), err, want)
				}
				if got := len(b.Alerts); got != 2-want {
					t.Errorf("Decode() accepted %d alerts, want %d", got, 2-want)
				}
			})
		}
	}
}
