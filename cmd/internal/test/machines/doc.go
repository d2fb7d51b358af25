// Package machines tests Tocsin under a real systemd, in three systemd-nspawn containers that boot
// the image from .ci/machine-image.sh. Tocsin is installed from the packages with the README's
// commands, and then stopped, restarted, upgraded, hung, killed and powered off. Alerts keep firing
// throughout, and each must be notified once. Further tests break the machines' disks, and check that the
// unit's sandbox denies nothing to a node whose paths are all moved. TestRescues runs the manual's recipes,
// from a migration to the switch back, with a real Prometheus and Alertmanager. TestExchangeOnlyTheProgram
// switches a machine that a tool manages.
//
// The tests need root. They run in their own network, mount and PID namespaces, so the containers
// never outlive them.
package machines
