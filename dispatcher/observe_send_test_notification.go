package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// TestRequest describes a test notification.
type TestRequest struct {
	Receiver string
	// Integration is the identity of the only integration to test. If it is empty, all are tested.
	Integration string
	// By names the person who requested the test. It appears in the message.
	By string
	// Labels are added to the test alert and its group, for recipients that come from labels. See AlertLabels.
	Labels map[string]string
	// Resolved sends a resolved notification, which closes the incident that an earlier test has opened.
	Resolved bool
	// DryRun sends nothing, and returns the requests in notify.Result.Requests instead.
	DryRun bool
}

// AlertLabels returns the labels of the test alert. Its name and the label test are fixed, so that no one takes it
// for a real alert, and a resolved test closes no real incident.
func (t TestRequest) AlertLabels() alert.Labels {
	labels := map[string]string{alert.SeverityLabel: "critical"}
	maps.Copy(labels, t.Labels)
	labels["alertname"], labels["test"] = testAlertName, "true"
	return alert.NewLabels(labels)
}

// TestResult is the outcome of a test notification at one integration.
type TestResult struct {
	// Integration is the identity of the integration.
	Integration string
	Result      notify.Result
	// Member is set if the integration belongs to the member who is on call for the receiver.
	Member string
}

// Errors of SendTest.
var (
	ErrNoReceiver     = errors.New("no route leads to a receiver of that name")
	ErrNoIntegration  = errors.New("the receiver no longer has this integration")
	ErrTestInProgress = errors.New("another test is running on this node: try again when it has finished")
)

// testTimeout is as long as the 30 s timeout of the API's clients allows.
const testTimeout = 25 * time.Second

// SendTest sends a critical alert, marked as a test, to the integrations of a receiver concurrently, with one attempt
// each. For a rotation, that includes the member on call. It needs no quorum, and leaves no trace in the ledger or the
// history. It returns ErrNoReceiver, ErrNoIntegration or ErrTestInProgress if it sends nothing.
func (d *Dispatcher) SendTest(ctx context.Context, t TestRequest) ([]TestResult, error) {
	run := d.readyRun()
	if run == nil || !hasReceiver(run, t.Receiver) {
		return nil, fmt.Errorf("test %q: %w", t.Receiver, ErrNoReceiver)
	}
	integrations := run.setup.Receivers[t.Receiver]
	if t.Integration != "" {
		integrations = slices.DeleteFunc(slices.Clone(integrations), func(i sender.Integration) bool { return i.Identity() != t.Integration })
		if len(integrations) == 0 {
			return nil, fmt.Errorf("test %q: %w", t.Receiver, ErrNoIntegration)
		}
	}
	own, member := len(integrations), d.RunningConfig().OnCall[t.Receiver]
	if member != "" && t.Integration == "" {
		integrations = slices.Concat(integrations, run.setup.Receivers[member])
	}
	if !d.testMu.TryLock() {
		return nil, ErrTestInProgress
	}
	defer d.testMu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	out := make([]TestResult, len(integrations))
	policies := run.setup.Extensions.Receivers
	buttons := run.testButtons(t.Receiver)
	var sends sync.WaitGroup
	for i, integration := range integrations {
		if i >= own {
			t.Receiver = member
			out[i].Member = member
			if len(policies[member].Buttons) > 0 {
				buttons = policies[member].Buttons
			}
		}
		m := d.testMessage(t, integration.Identity())
		if len(buttons) > 0 {
			m.Buttons = &notify.Buttons{List: buttons, Cluster: d.opts.ClusterID(), Group: notify.TestGroup, LinkSecret: d.opts.LinkSecret()}
		}
		m.Check = ctx.Err
		sends.Go(func() {
			out[i].Integration, out[i].Result = integration.Identity(), d.sending.Try(ctx, integration, m)
		})
	}
	sends.Wait()
	return out, nil
}

// testButtons returns a receiver's buttons, or else those of a rotation of which it is a member.
func (run *configRun) testButtons(receiver string) []notify.Button {
	ext := &run.setup.Extensions
	buttons := ext.Receivers[receiver].Buttons
	for _, name := range slices.Sorted(maps.Keys(ext.Receivers)) {
		if len(buttons) == 0 && slices.Contains(ext.WithMembers(name), receiver) {
			buttons = ext.Receivers[name].Buttons
		}
	}
	return buttons
}

func hasReceiver(run *configRun, receiver string) bool {
	for r := range run.setup.Routes.All() {
		if r.Receiver == receiver {
			return true
		}
	}
	return len(run.setup.Receivers[receiver]) > 0 || run.setup.Extensions.Receivers[receiver].Rotation != nil // only tocsin.yml names it
}

const testAlertName = "TocsinTest"

// testMessage returns the message for a group with one test alert.
func (d *Dispatcher) testMessage(t TestRequest, integration string) *notify.Message {
	now := d.opts.Now()
	a := alert.FromLabels(t.AlertLabels())
	grouped := a.Labels.Map()
	maps.DeleteFunc(grouped, func(name, _ string) bool { return name != "alertname" && t.Labels[name] == "" })
	group := alert.NewLabels(grouped)
	kind := "a critical alert"
	if a.Labels.Severity() != alert.Critical {
		kind = "an alert of this severity"
	}
	a.Annotations = alert.NewAnnotations(map[string]string{
		"summary":     "TEST of receiver " + t.Receiver + ": nothing is wrong",
		"description": "This is what " + kind + " looks like. The test was sent by " + t.By + ".",
	})
	a.StartsAt, a.UpdatedAt = alert.Nanos(now), alert.Nanos(now)
	m := &notify.Message{
		GroupKey: "{}:" + group.String(), Receiver: t.Receiver, GroupLabels: group, Reason: model.ReasonFirst,
		Alerts: []notify.MessageAlert{{Alert: &a, Resolved: t.Resolved}}, Now: now, DryRun: t.DryRun,
	}
	if t.Resolved {
		m.Reason = model.ReasonAllResolved
	}
	// The timestamp gives each test a unique delivery ID.
	key := model.DeliveryKey{Group: m.GroupKey, Receiver: t.Receiver, Integration: integration}
	m.DeliveryID = notify.DeliveryID(d.opts.ClusterID(), key, uint64(now.UnixNano()), nil, nil)
	return m
}
