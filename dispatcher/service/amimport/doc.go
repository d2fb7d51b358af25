// Package amimport imports the silences and the notification log of an Alertmanager.
//
// The data comes from the files in the data directory ([Importer.Start]), or from the Alertmanagers
// that are still running during a rolling update ([Importer.CopyFromPeers]). The same copy brings
// the silences of a single Tocsin node to the new pods when a StatefulSet is scaled up.
//
// A [Shadow] imports no notifications. It keeps following an Alertmanager's silences, and counts the
// notifications of both systems.
//
// # The way back
//
// A container returns to Alertmanager by a change of its image, without any command. So [Exporter.Refresh] keeps
// the imported files current. It follows these rules:
//
//   - It writes no silence that would mute more in Alertmanager, and lists no alert as delivered.
//   - Every version of Alertmanager can read the files, as the user that wrote the originals.
//   - It keeps the records that the import has refused, a file that another program has changed, and a copy of a
//     corrupt silences file.
//   - If it is interrupted, the next start still recognizes the files as the node's own.
//   - It tries again after a failure, and writes only a file whose content has changed.
//   - If it can't replace a file that would hold back a notification, it withdraws the file ([Exporter.Withdraw]).
//
// # Corrupt files
//
// Alertmanager refuses to start if a file ends in the middle of a record. This package imports
// everything before that point and logs the error, because some silences are better than none.
// Invalid records are skipped, and logged with the reason.
//
// # Matching notifications to receivers
//
// Alertmanager identifies an integration by its position in the receiver, whereas Tocsin identifies
// it by its destination. Alertmanager also identifies a group by route and labels, which several
// routes may share. The log can therefore be interpreted only with the configuration that
// Alertmanager ran, or one that lists the integrations in the same order.
package amimport
