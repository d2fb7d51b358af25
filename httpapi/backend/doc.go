// Package backend declares the services that the HTTP handlers call.
//
// The program fills in one [Services] value, which the packages v2, admin and ui share. A method
// that writes takes the actor for the audit log, and returns once this node has applied the change
// (I14). Failures that a client can act on are of type *model.Error.
package backend
