package nodearchive

import (
	"io/fs"
	"slices"

	"tocsin/cmd/internal/nodefiles"
)

// Accounts describes the users of the machine on which an archive is unpacked.
type Accounts struct {
	// Service is the name of the service's user, and of its group.
	Service string
	// HasUser reports whether the machine has a user of that name.
	HasUser func(name string) bool
	// HasEntry reports whether the machine already has an entry with the same content, owners and mode, and no ACL.
	HasEntry func(Entry) bool
}

// Placement says how to unpack an archive so that the service can read what it could, and nobody else gains access.
type Placement struct {
	// Entries have owners that exist. Their groups exist once Groups do.
	Entries Archive
	// Groups lists the groups that the entries need besides those of root and the service. Memberships lists
	// those through which the service reads an entry.
	Groups, Memberships []string
	// MissingUsers lists the owners that the machine lacks. Root gets their entries.
	MissingUsers []string
	// Restricted lists the paths that tar has archived, and that only root and the service keep.
	Restricted []string
}

// Place returns the owners that the entries get on a machine.
func (a Archive) Place(on Accounts) Placement {
	var p Placement
	add := func(names *[]string, name string) {
		if !slices.Contains(*names, name) {
			*names = append(*names, name)
		}
	}
	for _, e := range a {
		if e.IsFromTar && (e.mayBePublicSecret() || e.favorsStrangers(on.Service)) && !on.HasEntry(e) {
			p.Restricted = append(p.Restricted, e.Path)
			e = e.restrictedTo(on.Service)
		}
		if e.Owner != "root" && e.Owner != on.Service && !on.HasUser(e.Owner) {
			if e.Owner != "" {
				add(&p.MissingUsers, e.Owner)
			}
			e.Owner = "root"
		}
		needsGroup := e.isReadThroughGroup(on.Service)
		switch {
		case e.Group == on.Service:
		case e.Group != "" && e.Group != "root":
			add(&p.Groups, e.Group)
			if needsGroup {
				add(&p.Memberships, e.Group)
			}
		case needsGroup: // the group had no name, or the entry is restricted
			e.Group, e.Mode = on.Service, e.Mode&^0o020
		case e.Group == "":
			e.Group = "root"
		}
		p.Entries = append(p.Entries, e)
	}
	return p
}

// IsPublicFile reports whether e is a file whose mode lets everybody read it.
func (e Entry) IsPublicFile() bool { return e.Mode.IsRegular() && e.Mode&0o004 != 0 }

// mayBePublicSecret reports whether a file may be a secret that only its directory has protected. An archive doesn't
// say which files are secrets. A unit is none, because systemd shows its settings to everybody.
func (e Entry) mayBePublicSecret() bool { return e.IsPublicFile() && !nodefiles.IsUnit(e.Path) }

// restrictedTo returns the entry without the access of accounts other than root and the service.
func (e Entry) restrictedTo(service string) Entry {
	e.Group = ""
	if e.Owner != service {
		e.Owner = "root"
	}
	if e.mayBePublicSecret() { // the service's group gets what everybody had, except for writing
		e.Group, e.Mode = service, e.Mode&0o700|(e.Mode&0o005)<<3
	}
	return e
}

// favorsStrangers reports whether an account other than root and the service can read an entry that is not public,
// or has more permissions through its group than everybody has.
func (e Entry) favorsStrangers(service string) bool {
	isStranger := func(name string) bool { return name != "" && name != "root" && name != service }
	isPublic := e.Mode&0o004 != 0
	favorsGroup := (e.Mode>>3)&^e.Mode&0o7 != 0
	return !isPublic && isStranger(e.Owner) || favorsGroup && isStranger(e.Group)
}

// isReadThroughGroup reports whether only the group's permissions let the service read a file, or enter a directory.
func (e Entry) isReadThroughGroup(service string) bool {
	var needed fs.FileMode = 0o4
	if e.Mode.IsDir() {
		needed = 0o1
	}
	return !e.NotForService && e.Owner != service && e.Mode&needed == 0 && e.Mode&(needed<<3) != 0
}
