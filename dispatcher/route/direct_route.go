package route

import "strconv"

// NewDirect returns a direct route, which sends one of Tocsin's own alerts to a receiver without
// going through the tree. Its key cannot collide with the keys in the tree, which all begin with
// "{}". The caller must set the intervals.
func NewDirect(alertname, receiver string) *Route {
	r := &Route{Key: "{alertname=" + strconv.Quote(alertname) + "}", Receiver: receiver, DirectAlertName: alertname}
	r.ID = r.Key + "/" + receiver
	r.setGroupBy([]string{"alertname"})
	return r
}
