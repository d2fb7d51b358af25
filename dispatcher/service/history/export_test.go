package history

// SetVersions gives a Reader without Options.Versions its versions.
func (r *Reader) SetVersions(all []Version) { r.versions = all }
