// Package report summarizes a period of the history for an on-call handover.
//
// [Summarize] sorts the runs of package history into sections, folds the runs of one rule, and says
// what became of each. The History view draws that summary, the API serves it as JSON, and [Markdown]
// formats it for "tocsin report".
package report
