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
//   - Files in /etc/tocsin and /var/lib/tocsin are never overwritten or removed, except for the
//     TOCSIN_CLUSTER line, the join token, and by a purge.
package install
