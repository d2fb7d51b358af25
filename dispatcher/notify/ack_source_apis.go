package notify

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"
)

// pagerDutyAPI uses "List incidents" of PagerDuty's REST API v2. An event's dedup_key becomes the
// alert_key of an alert, and the incident that contains that alert has no key of its own. The
// incident_key parameter finds an incident by either key.
var pagerDutyAPI = ackAPI{
	service: "PagerDuty", defaultURL: "https://api.pagerduty.com",
	accept: "application/vnd.pagerduty+json;version=2", keyPrefix: "Token token=",
	path: func(c *AckSourceConfig, dedupKey string) string {
		return "/incidents?" + url.Values{
			"incident_key": {dedupKey}, "statuses[]": {"triggered", "acknowledged"}, "service_ids[]": c.ServiceIDs,
			"date_range": {"all"}, // the default is one month
		}.Encode()
	},
	parse: parsePagerDutyIncidents,
}

// parsePagerDutyIncidents requires all open incidents to be acknowledged, and returns the oldest of
// their acknowledgements. A key is unique only within a PagerDuty service, so some of the incidents
// may come from another cluster, such as one for staging.
func parsePagerDutyIncidents(status int, body []byte) (*ExternalAck, error) {
	if status != http.StatusOK {
		return nil, ackStatusError(status)
	}
	var list struct {
		Incidents []struct {
			Status           string `json:"status"`
			Acknowledgements []struct {
				At           time.Time `json:"at"`
				Acknowledger struct {
					Summary string `json:"summary"`
				} `json:"acknowledger"`
			} `json:"acknowledgements"`
		} `json:"incidents"`
		More bool `json:"more"`
	}
	if json.Unmarshal(body, &list) != nil || list.Incidents == nil {
		return nil, errUnexpectedBody
	}
	if list.More {
		return nil, errors.New("too many incidents have this key; set service_ids")
	}
	var oldest *ExternalAck
	for _, incident := range list.Incidents {
		if incident.Status != "acknowledged" {
			return nil, nil
		}
		var latest ExternalAck
		for _, a := range incident.Acknowledgements {
			if a.At.After(latest.At) {
				latest = ExternalAck{By: a.Acknowledger.Summary, At: a.At}
			}
		}
		if latest.At.IsZero() {
			return nil, errUnexpectedBody
		}
		if oldest == nil || latest.At.Before(oldest.At) {
			oldest = &latest
		}
	}
	return oldest, nil
}

// opsgenieAPI uses "Get alert" of Opsgenie's Alert API v2.
var opsgenieAPI = ackAPI{
	service: "Opsgenie", defaultURL: "https://api.opsgenie.com",
	accept: "application/json", keyPrefix: "GenieKey ",
	path: func(_ *AckSourceConfig, alias string) string {
		return "/v2/alerts/" + alias + "?identifierType=alias"
	},
	parse: parseOpsgenieAlert,
}

func parseOpsgenieAlert(status int, body []byte) (*ExternalAck, error) {
	var response struct {
		RequestID string `json:"requestId"`
		Data      struct {
			Status       string    `json:"status"`
			Acknowledged bool      `json:"acknowledged"`
			CreatedAt    time.Time `json:"createdAt"`
			Report       struct {
				// AckTime is in milliseconds since CreatedAt.
				AckTime        int64  `json:"ackTime"`
				AcknowledgedBy string `json:"acknowledgedBy"`
			} `json:"report"`
		} `json:"data"`
	}
	err, data := json.Unmarshal(body, &response), &response.Data
	switch {
	case status == http.StatusNotFound && response.RequestID != "":
		return nil, nil // the ID shows that the response is Opsgenie's, and not due to a wrong URL
	case status != http.StatusOK:
		return nil, ackStatusError(status)
	case err != nil || data.Status == "" || data.CreatedAt.IsZero():
		return nil, errUnexpectedBody
	case data.Status != "open" || !data.Acknowledged:
		return nil, nil
	}
	return &ExternalAck{By: data.Report.AcknowledgedBy, At: data.CreatedAt.Add(time.Duration(data.Report.AckTime) * time.Millisecond)}, nil
}
