package ui_test

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// undo returns what the Undo of the page's toast posts.
func (p page) undo() request {
	p.t.Helper()
	p.root = p.all("#toast")[0]
	if len(p.requests()) == 0 {
		p.t.Fatalf("the toast %q has no Undo", text(p.root))
	}
	return p.requests()[0]
}

// follow sends r, and returns the view that shows its result.
func (r request) follow(t *testing.T, h http.Handler) page {
	t.Helper()
	return submit(t, h, "/"+r.target, r.form)
}

// expectLink checks that the first element that matches the selector links to target.
func (p page) expectLink(selector, target string) {
	p.t.Helper()
	for _, e := range p.all(selector) {
		if links := (page{t: p.t, root: e}).all("<a>"); len(links) > 0 && attr(links[0], "href") == target {
			return
		}
	}
	p.t.Errorf("%s does not link to %s", selector, target)
}

// replaceSilence changes the matchers of a silence in the form, and returns the ID of its successor.
func (n *node) replaceSilence(t *testing.T, id string) string {
	t.Helper()
	n.submit(t, "/silences", "matcher=job%3Dother&for=2h&comment=theirs&version="+n.page(t, "/silence-new?edit="+id).silenceFields().Get("version")+"&edit="+id).expectText("#toast", "Saved.")
	return n.silences[len(n.silences)-1].ID
}

// The cluster limits a wait only if the context has no deadline.
func TestSaveLeavesTheDeadlineToTheCluster(t *testing.T) {
	t.Parallel()
	n := newNode()
	n.catchUp = func(ctx context.Context) error {
		if deadline, ok := ctx.Deadline(); ok {
			t.Errorf("the save may wait for %v", time.Until(deadline))
		}
		return nil
	}
	h := n.handler(t)
	submit(t, h, "/silences", "matcher=job%3Ddb&for=4h&comment=x").undo().follow(t, h).expectText("#toast", "Silence expired.")
}

func TestReplacedSilenceLeadsToItsSuccessor(t *testing.T) {
	t.Parallel()
	n := newNode()
	h := n.handler(t)
	create := request{"silences", "matcher=job%3Ddb&for=4h&comment=x&once=first"}
	list := create.follow(t, h)
	old, extend := n.silences[0].ID, list.request("/silence-extend")
	buttons := []request{list.undo(), list.request("/silence-expire"), extend.follow(t, h).undo(), extend, create}
	successor := "silence?id=" + n.replaceSilence(t, old)
	before := n.state()
	for _, r := range buttons {
		for _, node := range []http.Handler{h, n.handler(t)} {
			if p := r.follow(t, node); r != create || node == h {
				p.expectText("#toast", "has been replaced", `job="other", is active`)
				p.expectLink("#toast", successor)
			}
		}
	}
	if n.state() != before {
		t.Errorf("state = %s, want %s", n.state(), before)
	}
	p := n.page(t, "/silence?id="+old)
	p.expectText("#successor", `job="other", is active`)
	p.expectLink("#successor", successor)
}

func TestRepetitionDescribesThePresent(t *testing.T) {
	t.Parallel()
	group := model.GroupID("team", newBusyNode(t).groups[1].LedgerKey)
	const override = "rotation=ops&member=bob&from=2026-12-05T09:00&until=2026-12-06T09:00"
	pressUndo := func(n *node, p page) { p.undo().follow(t, n.handler(t)) }
	for _, c := range []struct {
		request
		meanwhile func(*node, page)
		want      string
	}{
		{request{"override", strings.Replace(override, "bob", "ann", 1)}, pressUndo, "Override canceled. cem is on call for ops on Sat Dec 5"},
		{request{"override", strings.Replace(override, "bob", "ann", 1)}, func(n *node, _ page) {
			n.submit(t, "/override", strings.Replace(override, "bob", "cem", 1))
		}, "A later change takes precedence over this override. cem is on call"},
		{request{"ack?group=" + group, ""}, pressUndo, "The acknowledgement has ended since."},
		{request{"silences", "matcher=job%3Done&for=4h&comment=x"}, pressUndo, "The silence has expired since."},
		{request{"silences", "matcher=job%3Done&for=4h&comment=x"}, func(n *node, _ page) {
			s := *n.silences[2]
			s.EndsAt, s.UpdatedAt = millis(time.Hour), s.UpdatedAt+1
			n.silences[2] = &s
		}, "The silence has changed since, and is active"},
		{request{"silence-expire?id=" + newBusyNode(t).silences[0].ID, ""}, pressUndo, "The silence has been brought back since."},
		{request{"note?group=" + group, "comment=oops"}, func(n *node, _ page) {
			for r := range n.records.Records(model.RecordNote) {
				n.submit(t, "/note-remove?note="+r.Name, "")
			}
		}, "The note has been removed since."},
	} {
		n := newBusyNode(t)
		h := n.handler(t)
		c.form += "&once=first"
		c.meanwhile(n, c.follow(t, h))
		before := n.state()
		c.follow(t, h).expectText("#toast", "Already done. "+c.want)
		if n.state() != before {
			t.Errorf("%v: the repetition has changed the state", c.request)
		}
	}
}

func TestUndoOfAckSaysWhoIsStillOnIt(t *testing.T) {
	t.Parallel()
	for filter, want := range map[string]string{
		"job=db":         "Acknowledgement ended. bob is still on it, so repeats stay off.",
		"alertname=Down": "Acknowledgement ended. Notifications resume for 1 alert, and bob is still on 1 more.",
		"alertname=Else": "Acknowledgement ended. Notifications resume.",
	} {
		n := newNode()
		for _, labels := range []string{"Down job=db", "Slow job=db", "Else"} {
			n.add(labels, "", time.Hour)
		}
		submit(t, n.handler(t), "/ack", "q="+url.QueryEscape(filter))
		for r := range n.records.Records(model.RecordAck) {
			a, _ := model.AckOf(r)
			a.By = "bob"
			r.Body = a.Record().Body
			_ = n.records.PutRecord(t.Context(), model.Actor{}, r, model.AuditNote{})
		}
		submit(t, n.handler(t), "/ack", "q=job%3Ddb").undo().follow(t, n.handler(t)).expectText("#toast", want)
	}
}

func TestUndoEndsTheRestOfAnAck(t *testing.T) {
	t.Parallel()
	n := newNode()
	n.add("Down job=db", "", time.Hour)
	n.add("Slow job=db", "", time.Hour)
	undo := submit(t, n.handler(t), "/ack", "q=job%3Ddb").undo()
	submit(t, n.handler(t), "/ack-end?q=alertname%3DSlow", "")
	undo.follow(t, n.handler(t)).expectText("#toast", "Notifications resume.")
	for r := range n.records.Records(model.RecordAck) {
		if a, _ := model.AckOf(r); a.IsActive(millis(0)) {
			t.Errorf("%+v is still active", a)
		}
	}
}

// A frozen node handles a press after the user has pressed again on another node, whose page has another token.
func TestAckPressedOnTwoNodesActsOnce(t *testing.T) {
	t.Parallel()
	n := newNode()
	n.add("Down severity=critical", "down", time.Minute)
	first, second, other := n.page(t, "/").request("/ack"), n.page(t, "/").request("/ack"), n.handler(t)
	n.catchUp = func(context.Context) error {
		second.send(other)
		return nil
	}
	first.follow(t, n.handler(t)).expectText("#toast", "Already done. You are on 1 alert")
	if got := n.records.Audit(); len(got) != 1 {
		t.Errorf("changes = %q, want one acknowledgement", got)
	}
}

func TestUndoOfExpiryIsOfferedOnlyWithinTheLimits(t *testing.T) {
	t.Parallel()
	for limit, want := range map[time.Duration]string{4 * time.Hour: "Silence expired. Undo", time.Hour: "There is no Undo, because you could not create it: it lasts longer than 1h"} {
		n := newBusyNode(t)
		n.limits = silence.Limits{MaxDuration: limit}
		p := n.submit(t, "/silence-expire?id="+n.silences[0].ID, "")
		p.expectText("#toast", want)
		p.root = p.all("#toast")[0]
		if len(p.requests()) > 0 {
			p.requests()[0].follow(t, n.handler(t)).expectText("#toast", "This silence is active")
		}
	}
}
