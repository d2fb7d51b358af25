// Package migrate replaces an Alertmanager with Tocsin, and the reverse.
//
// [Inspect] reads the Alertmanager's flags, configuration and state. [Check] evaluates them with the
// same code that a node uses, and reports what would differ. [CheckBack] reports what would stop
// after switching back. None of them changes anything.
//
// [PlanReplace] and [PlanBack] run those checks on a machine with systemd, and return the steps of the
// switch for [install.Run]. Both plans have the same order:
//
//  1. Prepare all that can be prepared while the old program still notifies.
//  2. Read its alerts, stop it, and write the new program's data.
//  3. Start the new program, and post the alerts to it. Otherwise it would resolve groups, and notify
//     of inhibited alerts, until Prometheus has reposted everything.
//  4. Only then change which program starts at boot. While the node runs, a drop-in keeps Alertmanager from starting.
//
// A rollback therefore ends the new program before it starts the old one, which gets its alerts back.
package migrate
