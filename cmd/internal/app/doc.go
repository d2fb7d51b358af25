// Package app wires the parts of a node together, from the flags of `tocsin server`.
//
// It decides only how the parts are connected, and the order in which they start and stop. Open
// lists the startup steps. Each step pushes its cleanup onto a stack, so Close, or a failed Open,
// stops the parts in reverse: it drains HTTP, lets the dispatcher finish or release its claims,
// transfers leadership, leaves gossip and closes the files. Serve is the main loop of the process.
//
// The package proposes no commands and knows no rule or file format; those belong to the services
// that it creates. Its tests run whole nodes.
package app
