// Command progress runs go test with the given arguments, and reports each package when it ends.
//
// go test itself reports packages in order, so a slow one hides the results of all later ones. progress
// also names the running packages at intervals, and ends with a summary that repeats the failures. It
// exits with the status of go test.
//
// If the first argument is -times, progress also reports each test when it ends, with its duration.
// With go test's flag -v, it prints all output as it arrives.
package main
