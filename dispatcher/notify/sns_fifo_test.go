package notify_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// The request to a FIFO topic is changed after the SDK has signed it.
func TestFIFORequestIsSigned(t *testing.T) {
	const config = "sns_configs: [{api_url: 'https://sns.example', topic_arn: 'arn:aws:sns:eu-west-1:1:t.fifo', sigv4: {region: eu-west-1, access_key: AK, secret_key: hush}"
	newGroupSender(t, config, func(w http.ResponseWriter, r *http.Request, body string) {
		got := r.Header.Get("Authorization")
		resigned, _ := http.NewRequest(r.Method, "https://"+r.Host+r.URL.Path, strings.NewReader(body))
		for name := range r.Header {
			if strings.Contains(got, strings.ToLower(name)) {
				resigned.Header[name] = r.Header[name]
			}
		}
		at, _ := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
		keys, sum := aws.Credentials{AccessKeyID: "AK", SecretAccessKey: "hush"}, fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
		if err := signer.NewSigner().SignHTTP(r.Context(), keys, resigned, sum, "sns", "eu-west-1", at); err != nil || resigned.Header.Get("Authorization") != got {
			t.Errorf("Authorization = %s, want %s (%v)", got, resigned.Header.Get("Authorization"), err)
		}
		fmt.Fprint(w, "<PublishResponse><PublishResult><MessageId>1</MessageId></PublishResult></PublishResponse>")
	}).send(model.ReasonFirst, "critical")
}

// An SNS subject is one line of under 100 characters, and keeps the quorum note if that fits.
func TestSNSSubjectIsValid(t *testing.T) {
	i, s := newServiceIntegration(t, "sns")
	m := message()
	m.Degraded = true
	if r := i.Send(t.Context(), m); r.Err != nil || s.last(t).form.Get("Subject") != "[FIRING:1] Down (critical) (sent without a quorum)" {
		t.Errorf("error = %v, Subject = %q; want the default subject with the quorum note", r.Err, s.last(t).form.Get("Subject"))
	}
	m.GroupLabels = alert.NewLabels(map[string]string{"a": "Ünterlüß", "b": strings.Repeat("x", 90)})
	if r := i.Send(t.Context(), m); r.Err != nil || r.Warning != "" || !strings.HasPrefix(s.last(t).form.Get("Subject"), "[FIRING:1] Ünterlüß xxx") {
		t.Errorf("Send() = %+v, Subject = %q; want non-ASCII characters kept, and no warning", r, s.last(t).form.Get("Subject"))
	}
}

// AWS drops messages with the same deduplication ID for five minutes. A retry must have the same
// ID, and a new notification a different one.
func TestFIFOTopicDeduplicationID(t *testing.T) {
	s := newFakeService(t, "sns")
	i := loadIntegrations(t, "route: {receiver: r}\nreceivers: [{name: r, sns_configs: [{api_url: '"+s.URL+
		"', topic_arn: 'arn:aws:sns:eu-central-1:123456789012:x.fifo', sigv4: {region: eu-central-1, access_key: AK, secret_key: hush}}]}]\n", config.Options{})[0]
	var ids []string
	for _, delivery := range []string{"one", "one", "two"} {
		m := message()
		m.DeliveryID = delivery
		if r := i.Send(t.Context(), m); r.Err != nil {
			t.Fatal(r.Err)
		}
		ids = append(ids, s.last(t).form.Get("MessageDeduplicationId"))
		if got, want := s.last(t).form.Get("MessageGroupId"), fmt.Sprintf("%x", sha256.Sum256([]byte(m.GroupKey))); got != want {
			t.Errorf("message group = %s, want %s", got, want)
		}
	}
	if ids[0] == "" || ids[0] != ids[1] || ids[1] == ids[2] {
		t.Errorf("deduplication IDs = %q, want the first two equal and the third different", ids)
	}
}
