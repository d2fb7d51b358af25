package consensus

// ChanMutex is a channel-based mutex for locks that are held while waiting for the cluster. Under
// testing/synctest, a goroutine blocked on a sync.Mutex would stop the fake clock.
type ChanMutex chan struct{}

// NewChanMutex returns an unlocked ChanMutex.
func NewChanMutex() ChanMutex { return make(ChanMutex, 1) }

// Lock implements sync.Locker.
func (t ChanMutex) Lock() { t <- struct{}{} }

// Unlock implements sync.Locker.
func (t ChanMutex) Unlock() { <-t }
