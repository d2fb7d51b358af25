package history

import (
	"iter"
	"slices"

	"tocsin/fsm/model"
)

// maxCacheBytes limits the estimated size of a deliveryCache. That is over 100,000 usual deliveries.
const maxCacheBytes = 64 << 20

// deliveryCache holds decoded deliveries, and counts their size. The zero value is empty.
type deliveryCache struct {
	// all is in the order of add. Its elements are never overwritten, so a copy of the slice stays valid.
	all []*model.Delivery
	// keys lets equal keys share their strings, whose length the senders of alerts decide.
	keys map[model.DeliveryKey]*sharedKey
	// byGroup is keyed by group ID, and byAlert by the alerts in the subjects. Their lists are in the order of
	// all, but change in place.
	byGroup deliveryIndex[string]
	byAlert deliveryIndex[model.AlertHash]
	bytes   int
	// droppedUntil is the time up to which deliveries did not fit or may have been deleted, or 0.
	droppedUntil model.Millis
}

type sharedKey struct {
	key     model.DeliveryKey
	groupID string
	uses    int
}

type deliveryIndex[K comparable] map[K][]*model.Delivery

func (x deliveryIndex[K]) remove(key K, d *model.Delivery) {
	i := slices.Index(x[key], d)
	x[key] = slices.Delete(x[key], i, i+1)
	if len(x[key]) == 0 {
		delete(x, key)
	}
}

// namedAlerts yields the alerts in the subject of d.
func namedAlerts(d *model.Delivery) iter.Seq[model.AlertHash] {
	return func(yield func(model.AlertHash) bool) {
		if d.Subject == nil {
			return
		}
		for _, a := range d.Subject.Alerts {
			if !yield(a.Hash) {
				return
			}
		}
	}
}

// add appends d, which the cache then owns.
func (c *deliveryCache) add(d *model.Delivery) {
	k := c.keys[d.Key]
	if k == nil {
		if c.keys == nil {
			c.keys = make(map[model.DeliveryKey]*sharedKey)
			c.byGroup = make(deliveryIndex[string])
			c.byAlert = make(deliveryIndex[model.AlertHash])
		}
		k = &sharedKey{key: d.Key, groupID: model.GroupID(d.Key.Routed())}
		c.keys[d.Key] = k
		c.bytes += keyBytes(d.Key)
	}
	k.uses++
	d.Key = k.key
	c.all = append(c.all, d)
	c.bytes += deliveryBytes(d)
	c.byGroup[k.groupID] = append(c.byGroup[k.groupID], d)
	for h := range namedAlerts(d) {
		c.byAlert[h] = append(c.byAlert[h], d)
	}
	if c.bytes > maxCacheBytes+maxCacheBytes/8 { // the margin saves a copy for each delivery
		c.trim(0)
	}
}

func (c *deliveryCache) isFull() bool { return c.bytes > maxCacheBytes }

// trim drops the first deliveries, while they were recorded before cutoff or the cache is full.
func (c *deliveryCache) trim(cutoff model.Millis) {
	wasFull := c.isFull()
	for len(c.all) > 0 && (c.all[0].Stamp < cutoff || c.isFull()) {
		d := c.all[0]
		c.all = c.all[1:]
		c.release(d)
		if d.Stamp >= cutoff {
			c.droppedUntil = max(c.droppedUntil, d.Stamp)
		}
	}
	if wasFull {
		c.all = slices.Clone(c.all) // the old array still points to the dropped deliveries
	}
}

// retriesID identifies an entry of failed retries across its replacements.
type retriesID struct {
	key   model.DeliveryKey
	since model.Millis
}

func retriesIDOf(d *model.Delivery) retriesID { return retriesID{d.Key, d.RetriedSince} }

// dropRetries drops the entries of failed retries that those with the given Seq have replaced.
func (c *deliveryCache) dropRetries(latest map[retriesID]uint64) {
	if len(latest) == 0 {
		return
	}
	kept := make([]*model.Delivery, 0, len(c.all))
	for _, d := range c.all {
		if d.IsRetries() && d.Seq < latest[retriesIDOf(d)] {
			c.release(d)
		} else {
			kept = append(kept, d)
		}
	}
	c.all = kept
}

// release removes a dropped delivery from the size and the indexes.
func (c *deliveryCache) release(d *model.Delivery) {
	c.bytes -= deliveryBytes(d)
	k := c.keys[d.Key]
	c.byGroup.remove(k.groupID, d)
	for h := range namedAlerts(d) {
		c.byAlert.remove(h, d)
	}
	if k.uses > 1 {
		k.uses--
	} else {
		delete(c.keys, d.Key)
		c.bytes -= keyBytes(d.Key)
	}
}

func keyBytes(k model.DeliveryKey) int {
	return 200 + len(k.Group) + len(k.Receiver) + len(k.Integration)
}

func deliveryBytes(d *model.Delivery) int {
	n := 300 + len(d.Error) + len(d.Note)
	if d.Subject != nil {
		n += 200 + 2*d.Subject.Size()
	}
	return n
}
