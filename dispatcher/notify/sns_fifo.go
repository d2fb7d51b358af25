package notify

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	upstream "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/notify/sns"
)

// snsOrder keeps a group's notifications in order at an SNS FIFO topic.
//
// Alertmanager's notifier derives both the deduplication ID and the message group from the group
// key. After each notification, AWS therefore drops the group's next ones as duplicates for five
// minutes. To avoid that, withSNSKeys gives the notifier a different key for each notification.
// That also changes the message group, so snsOrder restores it in the request and signs the request
// again. If the AWS SDK uses its own HTTP client, snsOrder cannot be installed.
type snsOrder struct {
	next http.RoundTripper
	conf *sns.SNSConfig
}

type snsGroupKey struct{}

// keepSNSOrder wraps the client's transport in an snsOrder if conf configures SNS.
func keepSNSOrder(client *http.Client, conf any) {
	if c, ok := conf.(*sns.SNSConfig); ok {
		client.Transport = snsOrder{client.Transport, c}
	}
}

func withSNSKeys(ctx context.Context, m *Message) context.Context {
	ctx = context.WithValue(ctx, snsGroupKey{}, upstream.Key(m.GroupKey).Hash())
	return upstream.WithGroupKey(ctx, m.GroupKey+m.DeliveryID)
}

// RoundTrip implements http.RoundTripper.
func (o snsOrder) RoundTrip(req *http.Request) (*http.Response, error) {
	group, ok := req.Context().Value(snsGroupKey{}).(string)
	if !ok || req.Body == nil {
		return o.next.RoundTrip(req)
	}
	raw, err := io.ReadAll(req.Body)
	_ = req.Body.Close() // it is in memory
	if err != nil {
		return nil, err
	}
	body := string(raw)
	req = req.Clone(req.Context())
	if form, _ := url.ParseQuery(body); form.Has("MessageGroupId") {
		form.Set("MessageGroupId", group)
		body = form.Encode()
		req.ContentLength = int64(len(body))
		if err := o.sign(req, body); err != nil {
			return nil, fmt.Errorf("sign the request to the FIFO topic: %w", err)
		}
	}
	req.Body = io.NopCloser(strings.NewReader(body))
	return o.next.RoundTrip(req)
}

// sign replaces the signature of req, using the credentials that the configuration selects.
func (o snsOrder) sign(req *http.Request, body string) error {
	ctx, c := req.Context(), o.conf.Sigv4
	cfg, err := awsconfig.LoadDefaultConfig(ctx, func(l *awsconfig.LoadOptions) error {
		l.HTTPClient, l.Region, l.SharedConfigProfile = &http.Client{Transport: o.next}, c.Region, c.Profile
		if c.AccessKey != "" {
			l.Credentials = credentials.NewStaticCredentialsProvider(c.AccessKey, string(c.SecretKey), "")
		}
		return nil
	})
	if err != nil {
		return err
	}
	if c.RoleARN != "" {
		cfg.Credentials = stscreds.NewAssumeRoleProvider(sts.NewFromConfig(cfg), c.RoleARN, func(r *stscreds.AssumeRoleOptions) {
			if c.ExternalID != "" {
				r.ExternalID = aws.String(c.ExternalID)
			}
		})
	}
	keys, err := cfg.Credentials.Retrieve(ctx)
	if err != nil {
		return err
	}
	req.Header.Del("X-Amz-Security-Token")
	return signer.NewSigner().SignHTTP(ctx, keys, req, fmt.Sprintf("%x", sha256.Sum256([]byte(body))), "sns", cfg.Region, time.Now())
}
