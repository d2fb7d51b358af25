// Package app builds a node from the flags of `tocsin server`, by wiring its parts together.
//
// It decides only how the parts are connected, and the order in which they start and stop. Open
// lists the startup steps. Each step pushes its cleanup onto a stack, so Close, or a failed Open,
// stops the parts in reverse: it drains HTTP, lets the dispatcher finish or release its claims,
// transfers leadership, leaves gossip and closes the files. Serve is the main loop of the process.
//
// Raft commands, business rules and file formats belong to the services that this package creates.
// The package's tests run whole nodes.
package app
