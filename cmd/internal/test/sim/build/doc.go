// Command build compiles a deterministic test binary of the simulation (see exact.go). That binary
// can also stall goroutines and break disks (see hooks.go). With -mutant, it has a deliberate bug
// (see mutants.go). With -pkg, it compiles the tests of another package in the same way.
//
// No source file is modified: the compiler gets patched copies through go build -overlay. The
// patches are written for one major release of Go (see patchedGo), and build fails with any other.
package main
