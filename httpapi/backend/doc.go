// Package backend declares the services that the HTTP handlers call.
//
// The program fills in one [Services] value, which the packages v2, admin and ui share. Methods
// that write take an actor, which is recorded in the audit log. They return once this node has
// applied the change (I14). Failures that a client can act on are of type *model.Error.
package backend
