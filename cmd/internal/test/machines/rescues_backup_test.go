//go:build system

package machines_test

import (
	"path"
	"slices"
	"strings"
	"syscall"

	"filippo.io/age"
)

// replace destroys machines, and boots new ones at their addresses. Each gets its own archive.
func (s *rescue) replace(machines ...*machine) {
	for _, m := range machines {
		m.cutPower()
		m.must(syscall.Unmount(m.path("/"), syscall.MNT_DETACH))
		m.format()
	}
	bootWithPackage(machines...)
	for _, m := range machines {
		name := "files-" + m.name + ".tar.gz"
		m.write("/root/"+name, s.offsite[name])
	}
}

// backUp keeps an encrypted, scheduled backup, and the archive of each node.
func (s *rescue) backUp() {
	r, first := readRecipe(s.t, "backup", "Back up", 3), s.machines[0]
	key, err := age.GenerateX25519Identity()
	first.must(err)
	s.offsite["backup.key"] = key.String()
	follow(strings.TrimSpace(r.blocks[0])+" "+r.span("--recipient")+" "+key.Recipient().String(), first)
	follow(r.blocks[1], first)
	follow(r.blocks[2], s.machines...)
	for _, m := range s.machines {
		name := "files-" + m.name + ".tar.gz"
		s.offsite[name] = m.read("/root/" + name)
	}
	const list = "ls /var/lib/tocsin/backups/*.snapshot 2>/dev/null"
	s.awaitOutput(first, list, ".snapshot")
	s.offsite["backup"] = first.read(first.mustRun(list + " | tail -n 1"))
	if !strings.HasPrefix(s.offsite["backup"], "age-encryption.org") {
		s.t.Error("the scheduled backup is not encrypted")
	}
}

// withGroup adds to the commands that set up a machine what the restore prescribes after a migration.
func (s *rescue) withGroup(commands string) string {
	r := readRecipe(s.t, "backup", "Restore after losing all nodes", 5)
	installPackage, rest, _ := strings.Cut(commands, "\n")
	return installPackage + "\n" + r.span("usermod") + "\n" + rest
}

func (s *rescue) replaceNode() {
	r, first, last := readRecipe(s.t, "nodes", "Replace a node", 3), s.machines[0], s.machines[2]
	s.replace(last)
	s.awaitQuorum(s.machines[:2]...) // it may have been the leader
	follow(r.blocks[0], first)
	first.copySecret("/root/join-token", last)
	follow(s.withGroup(r.blocks[1]), last)
	follow(r.blocks[2], last)
	s.awaitQuorum(s.machines...)
	s.checkClosed()
}

func (s *rescue) restore() {
	r, first := readRecipe(s.t, "backup", "Restore after losing all nodes", 5), s.machines[0]
	s.replace(s.machines...) // so the first block has no machine to run on
	first.write("/root/backup.tar.gz", s.offsite["backup"])
	first.write("/root/backup.key", s.offsite["backup.key"])
	setUp, check := s.withGroup(r.blocks[1]), r.blocks[4]
	restore := strings.Replace(r.blocks[2], "backup.tar.gz", "backup.tar.gz --identity-file backup.key", 1)
	s.restoreWithoutEachFile(setUp, restore, check)

	follow(setUp, s.machines...)
	follow(restore, first)
	for _, m := range s.machines[1:] {
		first.copySecret("/root/restore-token", m)
	}
	follow(r.blocks[3], s.machines[1:]...)
	follow(check, first)
	s.awaitQuorum(s.machines...)
	s.checkClosed()
}

// restoreWithoutEachFile restores node1 once for each file of its archive, without that file. Like a
// reader in a hurry, it ignores errors until the last step, which must fail and name the file.
func (s *rescue) restoreWithoutEachFile(setUp, restore, check string) {
	m := s.machines[0]
	installPackage, setUp, _ := strings.Cut(setUp, "\n")
	follow(installPackage+"\ncp -a /etc/tocsin new-etc", m)
	files := strings.Fields(m.mustRun("tar -tzf /root/files-node1.tar.gz | grep -v -e '/$' -e files.list | sed 's|^|/|'"))
	for _, want := range []string{"alertmanager.yml", "tocsin.yml", "title.tmpl", "pager.key", "prometheus.token", "tocsin.env", "web.yml", "node.pem", "node.key"} {
		if !slices.ContainsFunc(files, func(file string) bool { return path.Base(file) == want }) {
			s.t.Errorf("the archive lacks %s: %q", want, files)
		}
	}
	for _, file := range files {
		before, _ := m.try("set +e\nexport TAR_OPTIONS=--exclude=" + file[1:] + "\n" + setUp + restore)
		out, code := m.try("set +e\n" + strings.ReplaceAll(check, "--wait 3m", "--wait 1s"))
		if code != 2 || len(linesContaining(strings.Join(linesContaining(out, "FAIL"), "\n"), file)) == 0 {
			s.t.Errorf("without %s, the last step exits with %d, want 2 and a failure that names the file:\n%s\nThe steps before it printed:\n%s", file, code, out, before)
		}
		follow("systemctl disable -q --now tocsin; rm -rf /etc/tocsin /etc/prometheus /var/lib/tocsin/* restore-token; cp -a new-etc /etc/tocsin", m)
	}
}
