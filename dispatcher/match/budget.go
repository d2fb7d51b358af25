package match

const (
	// ShortValueLen is the length in bytes of the longest value that is matched without charging
	// the budget.
	ShortValueLen = 256
	// maxLongWork is the Work that one Budget allows for longer values. That much work takes about
	// 0.2 seconds.
	maxLongWork = 32 * MaxWork
)

// Budget limits the work of regular expressions on long label values during one lookup for one
// alert. MaxWork alone is not enough, because Work assumes values of 64 characters, and a value can
// be megabytes long.
//
// A matcher that exceeds the budget does not match, even if it is negated. This errs toward
// notifying: the matcher neither silences nor inhibits the alert, and on a route it leaves the
// alert with the parent route. The result does not depend on timing, so all nodes agree on it.
//
// The zero Budget is ready to use.
type Budget struct {
	spent    int64
	exceeded bool
}

// Exceeded reports whether the budget has refused a matcher.
func (b *Budget) Exceeded() bool { return b.exceeded }

// allow reports whether the budget covers applying an expression with the given work to a long
// value. If so, it charges the budget.
func (b *Budget) allow(w Work, value string) bool {
	cost := int64(w) * int64(len(value)/64+1)
	if b.spent+cost > maxLongWork {
		b.exceeded = true
		return false
	}
	b.spent += cost
	return true
}
