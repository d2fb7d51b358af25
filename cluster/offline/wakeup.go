package offline

// wakeup ends the wait of a merge loop early.
type wakeup chan struct{}

func newWakeup() wakeup { return make(wakeup, 1) }

// signal wakes the loop, or makes it skip its next wait. It does not block.
func (w wakeup) signal() {
	select {
	case w <- struct{}{}:
	default:
	}
}
