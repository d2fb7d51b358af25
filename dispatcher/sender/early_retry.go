package sender

import (
	"sync"

	"tocsin/fsm/model"
)

// earlyRetries lists the keys whose next send on this node skips the back-off, for example because a secret file has
// changed here. A key stays listed while other nodes fail, because they may still have the old file. No timestamp is
// compared, so a wrong clock neither prevents nor repeats the retry. The zero value is ready to use, and safe for
// concurrent use.
type earlyRetries struct {
	mu   sync.Mutex
	keys map[model.DeliveryKey]bool
}

func (r *earlyRetries) has(key model.DeliveryKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.keys[key]
}

func (r *earlyRetries) remove(key model.DeliveryKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.keys, key)
}

// RetryEarly lets the next send of each of the keys skip the back-off, because its receiver may have been repaired.
// The caller must wake the owners. Keys of earlier calls are kept only if isWaiting returns true for them. Otherwise
// a key that has no Sender on this node would stay forever.
func (n *Node) RetryEarly(keys []model.DeliveryKey, isWaiting func(model.DeliveryKey) bool) {
	r := &n.earlyRetries
	r.mu.Lock()
	defer r.mu.Unlock()
	next := make(map[model.DeliveryKey]bool, len(keys))
	for key := range r.keys {
		if isWaiting(key) {
			next[key] = true
		}
	}
	for _, key := range keys {
		next[key] = true
	}
	r.keys = next
}
