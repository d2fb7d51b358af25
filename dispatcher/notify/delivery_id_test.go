package notify_test

import (
	"testing"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// Equal messages have equal IDs, regardless of the order in which their sets were built (I3). Any
// difference changes the ID.
func TestDeliveryID(t *testing.T) {
	key := model.DeliveryKey{Group: "g", Receiver: "r", Integration: "i"}
	set := model.NewAlertSet
	base := notify.DeliveryID("c", key, 3, set(2, 1), set(5))
	if again := notify.DeliveryID("c", key, 3, set(1, 2, 2), set(5)); again != base || len(base) != 32 {
		t.Errorf("the same message has the IDs %s and %s", base, again)
	}
	shiftedKey := model.DeliveryKey{Group: "gr", Receiver: "", Integration: "i"}
	variants := map[string]string{
		"cluster":    notify.DeliveryID("d", key, 3, set(1, 2), set(5)),
		"key":        notify.DeliveryID("c", shiftedKey, 3, set(1, 2), set(5)),
		"generation": notify.DeliveryID("c", key, 4, set(1, 2), set(5)),
		"firing":     notify.DeliveryID("c", key, 3, set(1), set(5)),
		"resolved":   notify.DeliveryID("c", key, 3, set(1, 2), set()),
		"sides":      notify.DeliveryID("c", key, 3, set(1), set(2, 5)),
	}
	seen := map[string]string{base: "base"}
	for variant, id := range variants {
		if before, ok := seen[id]; ok {
			t.Errorf("DeliveryID is the same for the variants %s and %s, want different IDs", variant, before)
		}
		seen[id] = variant
	}
	// Receivers store the ID, so it must not change between releases.
	if base != "395315c06dae7cf0d84532dc2f978968" {
		t.Errorf("DeliveryID() = %s, want the ID that earlier releases computed", base)
	}
}
