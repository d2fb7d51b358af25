package history

import "tocsin/fsm/model"

// scan collects the deliveries that are new since the last read, newest first.
type scan struct {
	// known is the newest entry of the last read. joined is set once the scan has reached it.
	known  *model.Delivery
	joined bool

	added    deliveryCache
	unmerged []*model.Delivery
	// retries holds the new entries of failed retries, which replace their earlier versions.
	retries map[retriesID]bool

	// These fields describe the new stored entries, including the routine ones.
	stored      int
	newest      model.Delivery
	oldestSeq   uint64
	oldestStamp model.Millis
}

func (s *scan) addPage(page []model.Delivery) {
	for i := range page {
		switch d := &page[i]; {
		case d.Seq == 0:
			if !isRoutine(d) {
				s.unmerged = append(s.unmerged, new(*d))
			}
		case s.isKnown(d):
			s.joined = true
			return
		default:
			s.addStored(d)
		}
	}
}

// isKnown reports whether d is the known entry or, if that has been replaced, an older one.
func (s *scan) isKnown(d *model.Delivery) bool {
	if d.Seq < s.known.Seq {
		return s.newest.Seq > s.known.Seq && s.retries[retriesIDOf(s.known)]
	}
	return d.Seq == s.known.Seq && d.Stamp == s.known.Stamp && d.Key == s.known.Key
}

func (s *scan) addStored(d *model.Delivery) {
	if s.stored == 0 {
		s.newest = *d
	}
	s.stored++
	s.oldestSeq, s.oldestStamp = d.Seq, d.Stamp
	if d.IsRetries() {
		s.retries[retriesIDOf(d)] = true
	}
	if !isRoutine(d) {
		s.added.add(new(*d))
	}
}

// deletedUntil returns the time up to which entries may have been deleted although the current retention
// covers them, or 0. The scan must have read the whole history. wasUsed is set if it ever had an entry.
//
// Entries are numbered from 1 and deleted oldest first, so the oldest one shows whether any are gone. When they
// were recorded is unknown, but a shorter retention can have deleted only those from before the node started.
func (s *scan) deletedUntil(started model.Millis, wasUsed bool) model.Millis {
	switch {
	case s.stored >= model.MaxHistoryEntries: // a full history loses entries before their time
		return s.oldestStamp
	case s.oldestSeq > 1:
		return min(s.oldestStamp, started)
	case s.stored == 0 && wasUsed:
		return started
	default:
		return 0
	}
}
