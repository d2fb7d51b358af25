// Package ui serves the web UI.
//
// It shows on-call engineers what is firing, how severe it is, who was notified, and why or why
// not. Views are rendered on the server and work without JavaScript. With it, app.js polls the
// current view and patches the parts that changed. The templates, the style sheet and the script
// are embedded from the directory web.
//
// Explanations come from package why and are never derived here. Every list has a size limit and
// points to the rest. No view shows a secret of the configuration.
package ui
