package ui

import (
	"net/http"

	"tocsin/dispatcher/notify"
	"tocsin/httpapi/access"
)

// The policies of the web UI. A form has the policy of the API route for the same action, plus WebUI.
var (
	publicPolicy       = access.Policy{Public: true, WebUI: true, WithoutQuorum: true}
	viewPolicy         = access.Policy{Role: access.Viewer, WebUI: true}
	onCallPolicy       = access.Policy{Role: access.Operator, WebUI: true, OpenToAnonymous: true, OpenToTeams: true, WithoutQuorum: true}
	quorumPolicy       = access.Policy{Role: access.Operator, WebUI: true, OpenToAnonymous: true, OpenToTeams: true}
	receiverTestPolicy = access.Policy{Role: access.Operator, WebUI: true, OpenToTeams: true, WithoutQuorum: true}
)

// IsAction reports whether a GET request is for a form, or for the view that shows the result of one. path lacks
// the route prefix.
func IsAction(path string, r *http.Request) bool {
	switch path {
	case "/ack", notify.LinkPath, "/note", "/note-remove", "/silence-new",
		"/override", "/receiver-test", "/sign-in", access.StartPath, access.CallbackPath:
		return true
	}
	_, err := r.Cookie(toastCookie)
	return err == nil
}

// Register adds the routes to r, the router for the route prefix.
func (u *UI) Register(r *access.Router) {
	r = r.Group("", u.once)

	r.Handle("GET /", u.getAlerts, viewPolicy, u.followReroute("./"))
	r.Handle("GET /group", u.getGroup, viewPolicy)
	r.Handle("GET /messages", u.getMessages, receiverTestPolicy)
	r.Handle("GET /wall", u.getWall, viewPolicy)
	r.Handle("GET /history", u.getHistory, viewPolicy)
	r.Handle("GET /routing", u.getRouting, viewPolicy)
	r.Handle("GET /config", u.getConfig, viewPolicy)
	r.Handle("GET /cluster", u.getCluster, viewPolicy)

	// The form needs the role too, so that a link in a notification asks the user to sign in first.
	r.Handle("GET /ack", u.getAck, onCallPolicy, u.followReroute("ack"))
	r.Handle("POST /ack", u.postAck, onCallPolicy)
	r.Handle("POST /ack-end", u.endAck, onCallPolicy)

	// The signed Ack link of a notification. Its token is the only credential, so the server exempts
	// it from the cross-origin check. Its handler tries to catch up with the leader.
	r.Handle("GET "+notify.LinkPath, u.serveAckLink, publicPolicy)
	r.Handle("POST "+notify.LinkPath, u.serveAckLink, publicPolicy)

	r.Handle("GET /resend", u.getResend, quorumPolicy)
	r.Handle("POST /resend", u.postResend, quorumPolicy)
	r.Handle("GET /note", u.getNote, quorumPolicy)
	r.Handle("POST /note", u.postNote, quorumPolicy)
	r.Handle("GET /note-remove", u.getNoteRemoval, quorumPolicy)
	r.Handle("POST /note-remove", u.removeNote, quorumPolicy)

	r.Handle("GET /silences", u.getSilences, viewPolicy)
	r.Handle("GET /silence", u.getSilence, viewPolicy)
	r.Handle("GET /silence-new", u.getSilenceForm, viewPolicy, u.followReroute("silence-new"))
	r.Handle("POST /silences", u.postSilence, onCallPolicy)
	r.Handle("POST /silence-expire", u.expireSilence, onCallPolicy)
	r.Handle("POST /silence-extend", u.extendSilence, onCallPolicy)
	r.Handle("POST /silence-skip", u.skipWindow, onCallPolicy)
	r.Handle("POST /silence-renew", u.renewSilence, onCallPolicy)
	r.Handle("POST /silence-restore", u.restoreSilence, onCallPolicy)

	r.Handle("GET /on-call", u.getOnCall, viewPolicy)
	r.Handle("GET /override", u.getOverride, onCallPolicy)
	r.Handle("POST /override", u.postOverride, onCallPolicy)
	r.Handle("POST /override-end", u.endOverride, onCallPolicy)

	r.Handle("GET /notifications", u.getNotifications, viewPolicy)
	r.Handle("GET /receiver-test", u.getReceiverTest, receiverTestPolicy)
	r.Handle("POST /receiver-test", u.testReceiver, receiverTestPolicy)

	r.Handle("GET /sign-in", u.getSignIn, publicPolicy)
	r.Handle("POST /sign-in", u.postSignIn, publicPolicy)
	r.Handle("GET "+access.StartPath, u.startSignIn, publicPolicy)
	r.Handle("GET "+access.CallbackPath, u.finishSignIn, publicPolicy)
	r.Handle("POST /sign-out", u.signOut, publicPolicy)

	// The documentation is the same on every cluster, and a user who cannot sign in needs it too.
	r.Handle("GET /docs", u.getDocs, publicPolicy)
	r.Handle("GET /docs/:name", u.getDocs, publicPolicy)

	r.Handle("GET /frame", u.getFrame, publicPolicy)
	r.Handle("GET /app.css", asset("app.css", "text/css; charset=utf-8"), publicPolicy)
	r.Handle("GET /history.css", asset("history.css", "text/css; charset=utf-8"), publicPolicy)
	r.Handle("GET /app.js", asset("app.js", "text/javascript; charset=utf-8"), publicPolicy)
	r.Handle("GET /wall.js", asset("wall.js", "text/javascript; charset=utf-8"), publicPolicy)
	r.Handle("GET /favicon.ico", asset("favicon.svg", "image/svg+xml"), publicPolicy)
	r.Handle("GET /favicon.svg", asset("favicon.svg", "image/svg+xml"), publicPolicy)
	r.Handle("GET /favicon-critical.svg", asset("favicon-critical.svg", "image/svg+xml"), publicPolicy)
}
