// Package install installs and removes Tocsin as a systemd service.
//
// [Inspect] gathers facts about a machine, [PlanInstall] and [PlanUninstall] turn them into a list
// of steps without doing any I/O, and [Run] executes the steps. [Files] lists every installed
// file; the Debian and RHEL packages are built from the same list.
//
// The package guarantees the following:
//   - Steps are idempotent, so a plan can be run again.
//   - If a step fails, the earlier steps are rolled back in reverse order, and the service is
//     restarted if it was running.
//   - Only a purge removes existing files in /etc/tocsin and /var/lib/tocsin. Other steps change
//     only two things in them: the TOCSIN_CLUSTER line and the join token.
//   - [PlanRestore] also unpacks a node's archive, and restores a backup. It replaces a file that
//     differs only on request, and moves old data aside.
package install
