package ledger_test

import (
	"fmt"

	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

var exampleKey = model.DeliveryKey{Group: "{}:{}", Receiver: "team", Integration: "webhook"}

// The partition of the package's documentation.
func Example() {
	show := func(step string, e model.Entry) {
		fmt.Printf("%s: revision %d, must %v, maybe %v\n", step, e.Rev, e.Must, e.Maybe)
	}
	send := func(e model.Entry, node model.NodeID, token model.Token, alerts ...model.AlertHash) model.Entry {
		firing := model.NewAlertSet(alerts...)
		e, _ = ledger.Grant(e, model.ClaimRequest{Node: node, Token: token, BaseRev: e.Rev, Firing: firing}, ledger.ClusterState{Member: true})
		e, _ = ledger.Settle(e, model.Settlement{Token: token, Firing: firing, Delivery: model.Delivery{Outcome: model.OutcomeSent}}, 1000)
		return e
	}

	before := send(model.Entry{Key: exampleKey}, "a", model.Token{1}, 1)
	show("a sends 1", before)
	overlay := model.Overlay{Origin: "c", Epoch: 1, Seq: 1, BaseRev: before.Rev, Must: model.NewAlertSet(1, 2)}

	entry := send(before, "a", model.Token{2}, 1, 3)
	show("a sends 1 and 3", entry)
	entry, _ = ledger.Merge(entry, overlay, 0)
	show("c returns", entry)
	show("b sends all", send(entry, "b", model.Token{3}, 1, 2, 3))

	entry, _ = ledger.Merge(before, overlay, 0)
	show("if only c had sent", entry)
	// Output:
	// a sends 1: revision 2, must [1], maybe []
	// a sends 1 and 3: revision 4, must [1 3], maybe []
	// c returns: revision 5, must [1], maybe [2 3]
	// b sends all: revision 7, must [1 2 3], maybe []
	// if only c had sent: revision 3, must [1 2], maybe []
}

// Two nodes want to send the same notification, and only the first gets the claim.
func ExampleGrant() {
	entry, terms := model.Entry{Key: exampleKey}, ledger.ClusterState{Member: true}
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
	entry, _ := ledger.Grant(model.Entry{Key: exampleKey}, request, ledger.ClusterState{Member: true})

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
