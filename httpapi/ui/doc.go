// Package ui serves the web UI.
//
// It shows on-call engineers what is firing, how severe it is, who was notified, and why or why
// not. Views are rendered on the server and work without JavaScript. If JavaScript is enabled,
// app.js polls the current view and patches the parts that changed. The templates, the style sheet
// and the script are embedded from ./web.
//
// A form acts once: its handler saves with saveOnce, and ends with UI.finish; see submission.go.
//
// Explanations come from package why and are never derived here. Every list has a size limit, and
// tells the user where to find the remaining items. No view shows a secret from the configuration.
package ui
