package backup

// WithFastKDF returns k with a low scrypt cost, so that tests with a passphrase run quickly.
func WithFastKDF(k Key) Key {
	k.workFactor = 8
	return k
}
