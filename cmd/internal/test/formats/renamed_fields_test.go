package formats_test

import "cmp"

// renamedFields maps a field to the name under which it was first frozen. List only fields that are
// stored by number: a field that is stored as JSON needs a tag with its old name.
var renamedFields = map[string]string{
	"model.Branch.BaseRev":      "Base",
	"model.Branch.MergedRev":    "At",
	"model.Entry.IdleRevs":      "Idle",
	"model.Entry.NeverNotified": "Blank",
}

// frozenName returns the name that the frozen text files use for a field of the type typ.
func frozenName(typ, field string) string { return cmp.Or(renamedFields[typ+"."+field], field) }
