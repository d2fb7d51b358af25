package tally_test

import (
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/service/tally"
	"tocsin/fsm/model"
)

var start = time.Date(2026, 11, 21, 8, 0, 0, 0, time.UTC)

func at(d time.Duration) model.Millis { return model.MillisOf(start.Add(d)) }

// state holds the logs, oldest first.
type state struct {
	*tally.Tally
	now     time.Time
	seq     uint64
	history []model.Delivery
	audit   []model.AuditEntry
	// unmerged is sorted newest first.
	unmerged []model.Delivery
	// read counts the deliveries that were returned.
	read int
}

func newState() *state {
	s := &state{now: start}
	s.Tally = tally.New(tally.Options{
		Deliveries: func(q model.HistoryQuery) (page []model.Delivery, _ error) {
			for _, d := range slices.Backward(s.history) {
				if d.Seq < q.Before && len(page) < q.Limit {
					page = append(page, d)
				}
			}
			s.read += len(page)
			return page, nil
		},
		Unmerged: func(model.HistoryQuery) []model.Delivery { return s.unmerged },
		Audit:    func(model.AuditQuery) ([]model.AuditEntry, error) { return s.audit, nil },
		Now:      func() time.Time { return s.now },
	})
	return s
}

func (s *state) add(receiver string, o model.Outcome, when time.Duration, failure string) *model.Delivery {
	s.seq++
	s.history = append(s.history, model.Delivery{
		Seq: s.seq, Key: model.DeliveryKey{Receiver: receiver, Integration: "webhook/1"}, Outcome: o, At: at(when), Stamp: at(when), Tries: 1, Error: failure,
	})
	return &s.history[len(s.history)-1]
}

func (s *state) of(t *testing.T, receiver string) tally.Integration {
	t.Helper()
	day, err := s.Read()
	if err != nil {
		t.Fatal(err)
	}
	return day.Integrations[tally.Key{Receiver: receiver, Integration: "webhook/1"}]
}

func TestStormHidesNothing(t *testing.T) {
	s := newState()
	s.add("broken", model.OutcomeSent, -25*time.Hour, "")
	s.add("broken", model.OutcomeFailed, -40*time.Minute, "500")
	s.add("broken", model.OutcomeSent, -30*time.Minute, "")
	s.add("broken", model.OutcomeFailed, -20*time.Minute, "503")
	s.add("broken", model.OutcomeExpired, -10*time.Minute, "")
	s.add("broken", model.OutcomeFailed, -2*time.Minute, "401")
	s.add("busy", model.OutcomeFailed, -2*time.Minute, "503")
	for round := 1; round <= 2; round++ {
		for range 5000 {
			s.add("busy", model.OutcomeSent, -time.Minute, "")
		}
		want := tally.Failure{Times: 2, Since: at(-20 * time.Minute), Last: at(-2 * time.Minute), Error: "401"}
		if got := s.of(t, "broken"); !got.IsFailing || got.Failure != want || got.Counts != (tally.Counts{Sent: 1, Failed: 4}) {
			t.Errorf("round %d: broken = %+v, want 1 sent, 4 failed and %+v", round, got, want)
		}
		if got := s.of(t, "busy"); got.IsFailing || got.Sent != round*5000 || got.Hours[23] != got.Counts {
			t.Errorf("round %d: busy = %+v, want %d sent in the last hour", round, got, round*5000)
		}
	}
	s.read, s.now = 0, start.Add(24*time.Hour+5*time.Minute)
	if got := s.of(t, "busy"); got.Sent != 0 || s.read > 16 {
		t.Errorf("a day later, %d count as sent after reading %d entries, want 0 and one short page", got.Sent, s.read)
	}
}

func TestReplacedRetriesCountOnce(t *testing.T) {
	s := newState()
	for i, when := range []time.Duration{-2 * time.Hour, -time.Hour, 0} {
		s.history = nil
		d := s.add("broken", model.OutcomeFailed, when, "503")
		d.RetriedSince, d.Tries = at(-3*time.Hour), uint32(60*(i+1))
		if got := s.of(t, "broken"); got.Failed != int(d.Tries) || got.Failure.Times != int(d.Tries) || got.Failure.Since != d.RetriedSince {
			t.Errorf("after %d retries: got %+v", d.Tries, got)
		}
	}
	s.now = start.Add(23 * time.Hour)
	if got := s.of(t, "broken").Failed; got != 61 { // one a minute, including both ends
		t.Errorf("%d retries are in the last day, want 61", got)
	}
}

func TestPartialFailureLastsUntilAFullDelivery(t *testing.T) {
	s := newState()
	s.add("mail", model.OutcomeFailed, -12*time.Hour, "503")
	s.add("mail", model.OutcomeSent, -8*time.Hour, "not gone@example.org")
	s.add("mail", model.OutcomeSent, -4*time.Hour, "not gone@example.org")
	if got := s.of(t, "mail"); !got.IsFailing || !got.Failure.Partly || got.Failure.Times != 2 {
		t.Errorf("got %+v, want two partial failures", got)
	}
	s.add("mail", model.OutcomeSent, 0, "")
	if s.of(t, "mail").IsFailing {
		t.Error("the failure outlasts a full delivery")
	}
}

func TestReplacedHistoryIsCountedAgain(t *testing.T) {
	for _, length := range []int{2, 5, 40} {
		s := newState()
		for range 5 {
			s.add("team", model.OutcomeFailed, -time.Minute, "503")
		}
		s.of(t, "team")
		s.history, s.seq = nil, 0
		for range length {
			s.add("team", model.OutcomeSent, -time.Hour, "")
		}
		if got := s.of(t, "team").Counts; got != (tally.Counts{Sent: length}) {
			t.Errorf("after a history of %d has replaced one of 5: got %+v", length, got)
		}
	}
}

func TestPassedTestFollowsAFailure(t *testing.T) {
	s := newState()
	const member = "db/ann, or bob"
	s.add(member, model.OutcomeFailed, -time.Hour, "401")
	s.add("ops", model.OutcomeFailed, -time.Hour, "401")
	note := model.ReceiverTestNote("ops", []model.ReceiverTest{
		{Receiver: "ops", Integration: "webhook/1"}, {Receiver: member, Integration: "webhook/1", Passed: true},
	})
	s.audit = []model.AuditEntry{{Seq: 1, Stamp: at(-time.Minute), Action: note.Action, Target: "ops", Detail: note.Detail}}
	if own, onCall := s.of(t, "ops").PassedTest, s.of(t, member).PassedTest; own || !onCall {
		t.Errorf("%q: PassedTest = %t and %t, want false and true", note.Detail, own, onCall)
	}
	s.add(member, model.OutcomeFailed, 0, "401")
	if s.of(t, member).PassedTest {
		t.Error("a test outweighs a later failure")
	}
}

// The results are the same before and after the merge, in whichever order the deliveries are recorded.
func TestDeliveriesWithoutAQuorumCountByTheirTime(t *testing.T) {
	degraded := func(o model.Outcome, when time.Duration) model.Delivery {
		return model.Delivery{Key: model.DeliveryKey{Receiver: "team", Integration: "webhook/1"}, Outcome: o, At: at(when), Tries: 1, Degraded: true}
	}
	for name, c := range map[string]struct {
		older, newer model.Outcome
		wantFailing  bool
		want         tally.Counts
	}{
		"repaired": {model.OutcomeFailed, model.OutcomeSent, false, tally.Counts{Sent: 2, Failed: 1}},
		"broken":   {model.OutcomeSent, model.OutcomeFailed, true, tally.Counts{Sent: 2, Failed: 1}},
		"dead":     {model.OutcomeFailed, model.OutcomeFailed, true, tally.Counts{Sent: 1, Failed: 2}},
	} {
		s := newState()
		s.add("team", model.OutcomeSent, -time.Hour, "")
		s.unmerged = []model.Delivery{degraded(c.newer, -time.Minute), degraded(c.older, -2*time.Minute)}
		before := s.of(t, "team")
		if before.IsFailing != c.wantFailing || before.Counts != c.want {
			t.Errorf("%s: got %+v, want %+v and IsFailing = %t", name, before, c.want, c.wantFailing)
		}
		for _, d := range s.unmerged {
			s.seq++
			d.Seq, d.Stamp = s.seq, at(0)
			s.history = append(s.history, d)
		}
		s.unmerged = nil
		after := s.of(t, "team")
		if after.IsFailing != c.wantFailing || after.Counts != c.want || c.wantFailing && after.Failure != before.Failure {
			t.Errorf("%s: after the merge: got %+v, want %+v", name, after, before)
		}
	}
}

func TestPassedTestCountsWithoutTheAuditLog(t *testing.T) {
	s := newState()
	s.RecordPassedTest(s.add("team", model.OutcomeFailed, -time.Minute, "401").Key)
	if !s.of(t, "team").PassedTest {
		t.Error("PassedTest = false, want true")
	}
}

func TestFailureBeginsWithTheRequestThatHung(t *testing.T) {
	s := newState()
	s.add("team", model.OutcomeFailed, -time.Minute, "timeout").Took = 20_000
	if got, want := s.of(t, "team").Failure.Since, at(-80*time.Second); got != want {
		t.Errorf("Since = %v, want %v", got.Time(), want.Time())
	}
}
