// Package why explains why an alert was or was not notified. It builds the timeline that the web UI,
// the API and "tocsin why" all show.
//
// It makes no decisions of its own, but combines three sources. The dispatcher reports what mutes
// an alert and what will be sent next. The delivery history records the notifications that were
// sent. event.History records all other state changes.
package why
