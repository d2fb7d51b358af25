// Package email sends a notification by SMTP.
//
// [Notifier] sends the same messages as Alertmanager's notifier, but its session ends with its
// context. It asks the transport.Attempt in that context for permission before it completes a
// message. A recipient that the server rejects does not keep the message from the others.
package email
