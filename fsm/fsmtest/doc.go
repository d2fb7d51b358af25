// Package fsmtest runs a real state machine without Raft, for tests of the services that propose commands.
package fsmtest
