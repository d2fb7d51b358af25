package health

import (
	"tocsin/dispatcher/config"
	"tocsin/httpapi/doctor"
)

// usePublicNames replaces the identities of the integrations in f with their notify.PublicName.
func usePublicNames(f *doctor.Facts, running *config.Config) {
	for i, x := range f.Receivers {
		f.Receivers[i].Integration = running.PublicName(x.Receiver, x.Integration)
	}
	for i, x := range f.Failing {
		f.Failing[i].Integration = running.PublicName(x.Receiver, x.Integration)
	}
	for i, x := range f.FailingGroups {
		f.FailingGroups[i].Integration = running.PublicName(x.Receiver, x.Integration)
	}
	for i, x := range f.BrokenNodes {
		f.BrokenNodes[i].Integration = running.PublicName(x.Receiver, x.Integration)
	}
	for i, x := range f.SlowSends {
		f.SlowSends[i].Integration = running.PublicName(x.Receiver, x.Integration)
	}
}
