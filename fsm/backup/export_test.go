package backup

// Cheap returns a key whose passphrase is fast to derive.
func Cheap(k Key) Key {
	k.workFactor = 8
	return k
}
