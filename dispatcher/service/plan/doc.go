// Package plan predicts the effects of a configuration change: which alerts would go to other
// receivers, which notifications would be sent, and which receivers would never get a resolved
// notification.
//
// [Compute] is a pure function of two configurations and the current alerts, silences and ledger.
// The result is only a prediction. What is actually sent also depends on time intervals, on alerts
// that arrive later, and on the groups' timers, which restart with a new configuration. It
// lists no notification that is due only for an alert that has already ended.
//
// [TestRouter] applies the same evaluation to the made-up alerts of a routing test.
package plan
