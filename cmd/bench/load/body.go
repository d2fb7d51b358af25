package load

import (
	"bytes"
	"fmt"
	"iter"
	"time"
)

// PerRequest is the number of alerts per request, the same as in Prometheus 3.
const PerRequest = 256

// Lifetime is how far in the future Prometheus sets the end of a firing alert.
const Lifetime = 4 * time.Minute

// timeLayout is Prometheus's time format. In a body, it is also the placeholder for the end time.
const timeLayout = "2006-01-02T15:04:05.000Z"

// Alerts holds prebuilt request bodies. The alerts' end times are filled in by EndingIn.
type Alerts struct {
	// Len counts the alerts.
	Len    int
	bodies [][]byte
}

// EndingIn yields the request bodies. Just before it yields a body, it sets the end time of its
// alerts to the current time plus d.
func (a Alerts) EndingIn(d time.Duration) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, b := range a.bodies {
			if !yield(bytes.ReplaceAll(b, []byte(timeLayout), []byte(formatTime(time.Now().Add(d))))) {
				return
			}
		}
	}
}

// Size returns the bytes of all request bodies.
func (a Alerts) Size() int {
	size := 0
	for _, b := range a.bodies {
		size += len(b)
	}
	return size
}

// Pods returns n alerts about pods, numbered from firstID. Each alert has 10 labels and 3
// annotations, and its own instance, pod and description. The alerts are spread over 50 namespaces
// and 40 alertnames. Their start times lie in the ten minutes before the given time.
func Pods(firstID, n int, start time.Time) Alerts {
	const format = `{"annotations":{"description":"Pod team-%02[1]d/%[2]s (app) is in waiting state (reason: CrashLoopBackOff).",` +
		`"runbook_url":"https://runbooks.example.com/runbooks/kubernetes/kubepodcrashlooping","summary":"Pod is crash looping."},` +
		`"endsAt":"` + timeLayout + `","startsAt":"%[3]s","generatorURL":"http://prometheus.example.com/graph?g0.expr=max_over_time%%28` +
		`kube_pod_container_status_waiting_reason%%7Breason%%3D%%22CrashLoopBackOff%%22%%7D%%5B5m%%5D%%29+%%3E%%3D+%[4]d\u0026g0.tab=1",` +
		`"labels":{"alertname":"KubePodCrashLooping%02[4]d","cluster":"prod-eu-%[5]d","container":"app","instance":"%[6]s",` +
		`"job":"kube-state-metrics","namespace":"team-%02[1]d","pod":"%[2]s",` +
		`"prometheus":"monitoring/k8s","service":"svc-%03[7]d","severity":"%[8]s"}}`
	return batchAlerts(n, func(b []byte, i int) []byte {
		i += firstID
		instance := fmt.Sprintf("10.%d.%d.%d:8080", i>>16&255, i>>8&255, i&255)
		return fmt.Appendf(b, format, i%50, podName(i), formatTime(start.Add(-time.Duration(i%600)*time.Second)),
			i%40, i%5, instance, i%200, [...]string{"critical", "warning", "info"}[i%3])
	})
}

// podName returns the pod label of alert number i.
func podName(i int) string { return fmt.Sprintf("svc-%03d-7d9f8b6c5d-%06d", i%200, i) }

// Probes returns n alerts that start now, for measuring notification latency. Their alertname is
// "Page", and their id label counts up from firstID.
func Probes(firstID, n int) Alerts {
	return batchAlerts(n, func(b []byte, i int) []byte {
		return fmt.Appendf(b,
			`{"annotations":{"summary":"One of many groups"},"endsAt":"%s","startsAt":"%s","labels":{"alertname":"Page","id":"%d","job":"bench"}}`,
			timeLayout, formatTime(time.Now()), firstID+i)
	})
}

// Silence returns the body of a silence for the pod of alert number i.
func Silence(i int) []byte {
	return silenceBody(fmt.Sprintf(`{"name":"pod","value":%q,"isRegex":false}`, podName(i)))
}

// SilenceFile returns a JSON array of the first n silences of [Silence].
func SilenceFile(n int) string {
	silences := make([][]byte, n)
	for i := range silences {
		silences[i] = Silence(i)
	}
	return fmt.Sprintf("[%s]", bytes.Join(silences, []byte(",\n")))
}

func silenceBody(matchers string) []byte {
	return fmt.Appendf(nil, `{"matchers":[%s],"startsAt":"%s","endsAt":"%s","createdBy":"bench","comment":"load"}`,
		matchers, formatTime(time.Now()), formatTime(time.Now().Add(time.Hour)))
}

func formatTime(t time.Time) string { return t.UTC().Format(timeLayout) }

// batchAlerts builds request bodies for n alerts, with at most PerRequest alerts in each.
// appendAlert must append the JSON of alert i to b.
func batchAlerts(n int, appendAlert func(b []byte, i int) []byte) Alerts {
	out := Alerts{Len: n}
	var b []byte
	for i := 0; i < n; i += PerRequest {
		b = append(b[:0], '[')
		for j := i; j < min(n, i+PerRequest); j++ {
			b = append(appendAlert(b, j), ',')
		}
		b[len(b)-1] = ']'
		out.bodies = append(out.bodies, bytes.Clone(b))
	}
	return out
}
