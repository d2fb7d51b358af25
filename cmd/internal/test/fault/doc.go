// Package fault injects faults into real, unmodified processes. It is for tests, and needs Linux
// and root.
//
//   - Disk is a file system that can be filled, frozen or powered off.
//   - Volume is a network volume that can hang, or lack features.
//   - FailSync makes fsync and fdatasync fail or stall.
//   - Clock steps the wall clock of one process.
//   - Pause, Resume and Kill stop, continue and kill a process.
//   - Trap and Gate pause a sender at a chosen point of a delivery.
//
// The package guarantees the following:
//
//  1. A fault is in effect as soon as the function that starts it returns nil. It is over as soon
//     as the function that stops it returns.
//  2. If the machine or the user's privileges do not allow a fault, the error wraps
//     ErrUnsupported and nothing is changed.
//  3. Disk, volume and sync faults do not outlive the process that injected them, however it exits.
//     Pauses and clock steps do outlive it, so start their targets with a parent death signal.
//
// Processes are identified only by PID. The caller must ensure that the PID belongs to one of its
// own running processes.
package fault
