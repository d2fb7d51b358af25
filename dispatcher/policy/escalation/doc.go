// Package escalation decides who is notified besides a route's receiver, and when: escalation
// levels, fallback receivers and the members of rotations.
//
// # When an escalation is sent
//
// [Stages] turns the receivers' policies into one [Stage] for each additional receiver. A stage has
// a [Trigger] for each way in which it is reached. It is open, and gets notifications, while the
// group has a firing alert that is neither acknowledged nor muted, and one of its triggers holds:
//
//	level       the group's timer has run for the level's delay
//	fallback    a message to the watched receiver has been undeliverable for the fallback's delay
//	first line  the receiver is on call for the route's rotation
//
// The group's [Timer] starts with the first attempt to notify the first line, which is the route's
// receiver or its member on call. It stops when all alerts are acknowledged, muted or resolved. When
// an acknowledgement or a mute ends, the first line gets a reminder, and the timer runs again. The levels
// then start over, unless an alert is back within the first level's delay and nobody has acknowledged.
//
// A stage is notified each time that it opens, even if it was notified of all alerts before. While it is open, it gets
// new alerts and repeats like any receiver. While it is closed, it gets only resolved notifications for the alerts that
// it "knows", which are those that it was notified of.
//
// # Use
//
// The package is pure: it has no clock, locks or goroutines. The caller describes one tick of a
// group in a [Group], and asks four questions:
//
//	NextTimer    since when has nobody acknowledged?
//	NextOpening  when must the group tick again?
//	Gate         may this receiver be notified, and must it be reminded?
//	Record       what must the ledger remember about that message?
//
// # Rotations
//
// Each member of a rotation is a [Stage] whose trigger holds while the member is on call. A member
// has ledger entries of their own, and a node that considers a member off call never takes back what
// another node has sent. So nodes that disagree notify both members, and each of them once.
//
// The members of the route's own rotation are first line while on call: like the route's receiver,
// they record the [Timer] and get its reminders. A handover does not restart the timer, so it never
// delays an escalation. Only the new member's own steps count from the handover. An acknowledgement
// closes their stage only if they know nothing of the group, which keeps a handover quiet.
//
// An escalation always notifies somebody. If a level's rotation has the same person on call as the first line, its next
// member is notified instead ([ShiftFor]). If there is no other member, or if the level names the first line itself,
// that person is notified again.
//
// The package upholds I22 and I27; see "tocsin help invariants".
package escalation
