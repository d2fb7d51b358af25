// Package plan predicts the effects of a configuration change: which alerts would go to other
// receivers, which notifications would be sent, and which receivers would never get a resolved
// notification.
//
// [Compute] is a pure function of two configurations and the current alerts, silences and ledger.
// What is actually sent also depends on the groups' timers, which a new configuration restarts, on
// time intervals, and on alerts that arrive later.
package plan
