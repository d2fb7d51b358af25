// Package why explains why an alert was or was not notified. It builds the timeline that the web UI,
// the API and "tocsin why" all show.
//
// It makes no decisions of its own. The dispatcher reports what mutes an alert and what will be sent
// next, the delivery history has what was sent, and event.History has the other state changes.
package why
