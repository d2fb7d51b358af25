// Package sandbox runs notification templates under a budget of memory, steps and time.
//
// Go cannot interrupt a running template, and a template that exhausts memory would crash each
// node in turn as it becomes the sender. The sandbox therefore executes an instrumented copy of
// each template, in which every loop iteration, template call, function call and write is
// charged to a budget. A template that exceeds the budget fails with [ErrBudget]. Any other
// template produces exactly the same output as in Alertmanager.
//
// Alertmanager's notifiers execute the strings of their configuration themselves. [WrapAll]
// replaces each such string with a call to a function that runs it in the sandbox.
//
// All templates of one message, that is, all that are executed with the same *template.Data,
// share one budget. The budget grows with the size of the data.
package sandbox
