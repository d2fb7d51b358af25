package backup

// Cheap is a key whose passphrase costs little to try.
func Cheap(k Key) Key {
	k.workFactor = 8
	return k
}
