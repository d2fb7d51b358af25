//go:build system

package machines_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"tocsin/cmd/internal/test/fault"
)

// TestDiskFaults breaks the only disk of all three machines, which also holds their /tmp. The nodes
// must start under the shipped unit, notify, and keep a silence (I15).
func TestDiskFaults(t *testing.T) {
	t.Parallel()
	needMachines(t)
	var disks []*fault.Disk
	var dirs []string
	for i := range 3 {
		d, err := fault.MakeDisk(filepath.Join(t.TempDir(), fmt.Sprint("disk", i)), 400<<20)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := d.Close(); err != nil {
				t.Error(err)
			}
		})
		disks, dirs = append(disks, d), append(dirs, d.Dir)
	}
	s := newFixtureIn(t, dirs...)
	onAllDisks := func(do func(*fault.Disk) error) {
		t.Helper()
		for i, d := range disks {
			s.machines[i].must(do(d))
		}
	}
	t.Cleanup(func() { onAllDisks((*fault.Disk).Thaw) }) // a machine cannot shut down on a frozen disk
	page := func(name string) {
		t.Helper()
		s.fire(name)
		s.awaitNotified("firing", name)
	}
	s.powerOn()
	for _, m := range s.machines {
		m.installPackage(s.config())
		m.mustRun(installLine)
	}
	s.awaitQuorum(s.machines...)
	s.machines[0].mustRun("tocsin silence add Planned -d 1h -c 'outlives the faults'")
	for _, m := range s.machines {
		s.awaitOutput(m, "tocsin silence query", "Planned")
	}
	s.fire("Planned")
	page("Sound")
	s.awaitSettled()

	pid := s.machines[0].property("MainPID")
	onAllDisks((*fault.Disk).Freeze)
	page("Hung")
	onAllDisks((*fault.Disk).Thaw)
	s.awaitQuorum(s.machines...)
	if now := s.machines[0].property("MainPID"); now != pid {
		t.Errorf("systemd has replaced process %s by %s during the hang", pid, now)
	}

	for _, m := range s.machines {
		m.mustRun("systemctl stop tocsin && journalctl --relinquish-var && mount -o remount,bind,ro /")
	}
	for _, m := range s.machines {
		m.mustRun("! touch /tmp/probe && systemctl start tocsin")
	}
	page("ReadOnly")
	s.machines[0].mustRun("tocsin token list") // needs the admin socket

	// Without the leftovers that a boot would delete, the disks stay full.
	for _, m := range s.machines {
		m.mustRun("systemctl stop tocsin; mount -o remount,bind,rw /; rm -rf /tmp/* /var/tmp/*; sync")
		m.cutPower()
	}
	onAllDisks((*fault.Disk).Fill)
	s.powerOn()
	page("Full")
	for _, m := range s.machines {
		m.mustRun("! mkdir /tmp/probe")
	}
	onAllDisks((*fault.Disk).Free)
	s.awaitQuorum(s.machines...)
	page("Repaired")

	if n := s.notificationCount("Planned", "firing"); n != 0 {
		t.Errorf("the silenced alert was notified %d times", n)
	}
	if n := s.notificationCount("Sound", "firing"); n != 1 {
		t.Errorf("the alert from before the faults was notified %d times, want once", n)
	}
}

// powerOn boots all machines.
func (s *fixture) powerOn() {
	for _, m := range s.machines {
		m.powerOn()
	}
	for _, m := range s.machines {
		m.awaitBoot()
	}
}

// installPackage installs the package and a configuration, as the README does.
func (m *machine) installPackage(config string) {
	m.t.Helper()
	m.write("/root/alertmanager.yml", config)
	m.mustRun("apt-get install -q -y " + m.copyIn(debOf(oldVersion)) + " && install -m 640 -g tocsin /root/alertmanager.yml /etc/tocsin/")
}
