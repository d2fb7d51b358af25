package ledger_test

import (
	"fmt"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

var exampleKey = model.DeliveryKey{Group: "{}:{}", Receiver: "team", Integration: "webhook"}

// Two nodes want to send the same notification, and only the first gets the claim.
func ExampleGrant() {
	entry, terms := model.Entry{Key: exampleKey}, ledger.Terms{Member: true}
	firing := model.NewAlertSet(1, 2)

	entry, a := ledger.Grant(entry, model.ClaimRequest{Node: "a", Token: model.Token{1}, Firing: firing}, terms)
	entry, b := ledger.Grant(entry, model.ClaimRequest{Node: "b", Token: model.Token{2}, Firing: firing}, terms)
	fmt.Println("a:", a.Denied)
	fmt.Println("b:", b.Denied)

	sent := model.Settlement{Token: model.Token{1}, Firing: firing, Delivery: model.Delivery{Outcome: model.OutcomeSent}}
	entry, _ = ledger.Settle(entry, sent, 1000)
	fmt.Println("must:", entry.Must, "maybe:", entry.Maybe)
	// Output:
	// a: granted
	// b: claimed
	// must: [1 2] maybe: []
}

// The holder of a claim crashes. Its notification may have arrived, so its alerts are in doubt.
func ExampleExpire() {
	request := model.ClaimRequest{Node: "a", Token: model.Token{1}, Firing: model.NewAlertSet(1, 2)}
	entry, _ := ledger.Grant(model.Entry{Key: exampleKey}, request, ledger.Terms{Member: true})

	entry, _ = ledger.Expire(entry, model.Expiry{Token: request.Token})
	fmt.Println("must:", entry.Must, "maybe:", entry.Maybe)
	// Output:
	// must: [] maybe: [1 2]
}

// Both sides of a partition notify the receiver. Only the alert that both have sent is certain.
func ExampleMerge() {
	entry := model.Entry{Key: exampleKey}
	entry, _ = ledger.Merge(entry, model.Overlay{Origin: "a", Epoch: 1, Seq: 1, Must: model.NewAlertSet(1, 2)}, 0)
	entry, _ = ledger.Merge(entry, model.Overlay{Origin: "b", Epoch: 1, Seq: 1, Must: model.NewAlertSet(2, 3)}, 0)
	fmt.Println("must:", entry.Must, "maybe:", entry.Maybe)
	// Output:
	// must: [2] maybe: [1 3]
}
