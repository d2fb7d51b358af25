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
	s.oldestStamp = d.Stamp
	if d.IsRetries() {
		s.retries[retriesIDOf(d)] = true
	}
	if !isRoutine(d) {
		s.added.add(new(*d))
	}
}

// truncatedAt returns the stamp of the oldest entry if the scan has read a full history, from which the
// state machine deletes entries before their time. Otherwise it returns 0.
func (s *scan) truncatedAt() model.Millis {
	if s.stored < model.MaxHistoryEntries {
		return 0
	}
	return s.oldestStamp
}
