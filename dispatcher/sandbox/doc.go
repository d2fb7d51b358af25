// Package sandbox runs notification templates under a budget of memory, steps and time.
//
// Go cannot interrupt a running template. A template that exhausts memory would crash the sending
// node, and then each node that takes over. The sandbox therefore executes an instrumented copy of
// each template, in which every loop iteration, template call, function call and write is charged
// to a budget. A template that exceeds the budget fails with [ErrBudget]. Any other template
// produces exactly the same output as in Alertmanager.
//
// Alertmanager's notifiers execute the strings of their configuration themselves. [WrapAll]
// replaces each such string with a call to a function that runs it in the sandbox. The sandbox also
// parses the outputs that Alertmanager would parse as YAML, and charges for that.
//
// All templates of one message share one budget, which grows with the size of the message's data.
// The sandbox identifies a message by its *template.Data pointer.
package sandbox
