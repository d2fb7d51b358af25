//go:build system

package machines_test

import (
	"bytes"
	"io"
	"strings"
	"syscall"

	"filippo.io/age"
)

// secretFiles lists the files that the service must be able to read, and no stranger.
var secretFiles = []string{pagerKeyFile, "/etc/tocsin/prometheus.token", "/etc/tocsin/alertmanager.yml", "/etc/tocsin/node.key"}

const withKey = " --identity-file backup.key"

// replace destroys machines, and boots new ones at their addresses. Each gets its own archive, the private key, and
// a volume for its data. The numbers of the old machine's users and groups belong to strangers.
func (s *rescue) replace(machines ...*machine) {
	oldIDs := map[*machine]string{}
	for _, m := range machines {
		oldIDs[m] = m.mustRun("echo $( (id -u tocsin; id -G tocsin; id -u prometheus; id -g prometheus) 2>/dev/null | tr ' ' '\\n' | sort -u)")
		m.cutPower()
		m.must(syscall.Unmount(m.path("/"), syscall.MNT_DETACH))
		m.format()
	}
	bootWithPackage(machines...)
	for _, m := range machines {
		m.write("/root/"+m.name+".archive", s.offsite[m.name])
		m.write("/root/backup.key", s.offsite["backup.key"])
		follow(`for id in `+oldIDs[m]+`; do groupadd -o -g $id stranger$id; useradd -o -r -u $id -g $id stranger$id; done
			mkdir -p /srv/volume/lost+found /var/lib/tocsin; mount --bind /srv/volume /var/lib/tocsin`, m)
	}
}

// checkSecrets checks that the service can read each secret, and that no other user but root can.
func (s *rescue) checkSecrets(machines ...*machine) {
	for _, m := range machines {
		for _, file := range secretFiles {
			readers := m.mustRun(`grep -q ^stranger /etc/passwd && for user in $(cut -d: -f1 /etc/passwd); do
				if setpriv --reuid $user --regid $(id -g $user) --init-groups test -r ` + file + `; then echo $user; fi; done`)
			if readers != "root\ntocsin" {
				s.t.Errorf("%s: the users %q can read %s, want root and tocsin", m.name, strings.Fields(readers), file)
			}
		}
	}
}

// checkArchives checks that doctor finds the archives current, or else has exactly the wanted finding.
func (s *rescue) checkArchives(want string) {
	s.t.Helper()
	out, _ := s.machines[0].try("tocsin doctor")
	got := linesContaining(strings.Join(linesContaining(out, "WARN"), "\n"), "archive")
	if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0], want)) || !strings.Contains(out, "passed") {
		s.t.Errorf("doctor warns of %q, want %q:\n%s", got, want, out)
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
	s.checkArchives("")
	follow("cp -p "+pagerKeyFile+" renewed; mv renewed "+pagerKeyFile, first)
	s.checkArchives(pagerKeyFile + " has changed")
	follow(r.blocks[2], first)

	for _, m := range s.machines {
		s.offsite[m.name] = m.read("/root/" + m.name + ".archive")
	}
	const list = "ls /var/lib/tocsin/backups/*.snapshot 2>/dev/null"
	s.awaitOutput(first, list, ".snapshot")
	first.mustRun("cp $(" + list + " | tail -n 1) /root/scheduled") // only the machine sees its volume
	s.offsite["backup"] = first.read("/root/scheduled")
	for _, name := range []string{"backup", "node1", "node2", "node3"} {
		if !strings.HasPrefix(s.offsite[name], "age-encryption.org") {
			s.t.Errorf("the copy of %s is not encrypted", name)
		}
	}
	s.archiveWithTar(s.machines[1], key.Recipient())
}

// archiveWithTar replaces a machine's archive with one that tar and age have made of the same files.
func (s *rescue) archiveWithTar(m *machine, key age.Recipient) {
	follow("tar -czf files.tar.gz --no-recursion -T /etc/tocsin/files.list", m)
	var encrypted bytes.Buffer
	w, err := age.Encrypt(&encrypted, key)
	m.must(err)
	_, err = io.WriteString(w, m.read("/root/files.tar.gz"))
	m.must(err)
	m.must(w.Close())
	s.offsite[m.name] = encrypted.String()
}

// installWithKey returns commands in which `tocsin install` can decrypt its files.
func installWithKey(commands string) string {
	return strings.Replace(commands, "tocsin install", "tocsin install"+withKey, 1)
}

// checkCommands fails if a recipe needs more than limit commands. Each block is given once for each machine that runs it.
func (s *rescue) checkCommands(r recipe, limit int, blocks ...string) {
	count := 0
	for _, block := range blocks {
		count += len(strings.Split(strings.TrimSpace(block), "\n"))
	}
	if count > limit {
		s.t.Errorf("%q takes %d commands, want at most %d", r.title, count, limit)
	}
}

func (s *rescue) replaceNode() {
	r, first, last := readRecipe(s.t, "nodes", "Replace a node", 5), s.machines[0], s.machines[2]
	s.checkCommands(r, 5, r.blocks...)
	s.replace(last)
	s.awaitQuorum(s.machines[:2]...) // it may have been the leader
	follow(r.blocks[0]+r.blocks[1], first)
	first.copySecret("/root/join-token", last)
	follow(r.blocks[2]+installWithKey(r.blocks[3]), last)
	follow(r.blocks[4], last)
	s.awaitQuorum(s.machines...)
	s.checkClosed()
	s.checkSecrets(last)
	s.checkArchives("")
	s.repairNode(last)
}

// repairNode gives a node whose data is on a volume the state of the others.
func (s *rescue) repairNode(m *machine) {
	r := readRecipe(s.t, "recover", "Repair a node whose state differs", 5)
	compare, stop, reset, start, check := r.blocks[0], r.blocks[1], r.blocks[2], r.blocks[3], r.blocks[4]
	follow(compare, s.machines...)
	follow(stop+reset+"test ! -e /var/lib/tocsin/state.db; test -e /srv/volume/old-data-*/state.db", m)
	s.awaitQuorum(s.machines[:2]...) // it may have been the leader
	follow("tocsin raft token create --out repair-token", s.machines[0])
	s.machines[0].copySecret("/root/repair-token", m)
	follow(strings.TrimSpace(start)+" --join-token-file repair-token", m)
	s.awaitQuorum(s.machines...)
	follow(check, m)
}

func (s *rescue) restore() {
	r, first, others := readRecipe(s.t, "backup", "Restore after losing all nodes", 7), s.machines[0], s.machines[1:]
	setUp, restore, join, check := r.blocks[1], installWithKey(r.blocks[2]+r.blocks[3]), installWithKey(r.blocks[4]), r.blocks[5]+r.blocks[6]
	s.checkCommands(r, 9, setUp, setUp, setUp, restore, join, join, check)
	s.replace(s.machines...) // so the first block has no machine to run on
	first.write("/root/backup.tar.gz", s.offsite["backup"])
	follow(setUp, s.machines...)
	install, _, _ := strings.Cut(restore, "\n")
	s.checkChangesNothing(first, install+" --dry-run", 0, pagerKeyFile)
	s.checkChangesNothing(first, strings.Replace(install, withKey, "", 1), 1, "--identity-file")
	s.checkChangesNothing(first, strings.Replace(install, "backup.tar.gz", "backup.key", 1), 1, "tocsin snapshot save")

	follow(restore, first)
	for _, m := range others {
		first.copySecret("/root/restore-token", m)
	}
	follow(join, others...)
	follow(check, first)
	s.awaitQuorum(s.machines...)
	s.checkChangesNothing(first, install, 0, "unchanged")
	s.checkChangesNothing(others[0], join, 0, "unchanged")
	s.checkClosed()
	s.checkSecrets(s.machines...)
	s.checkArchives("")
}

// checkChangesNothing runs a command that must leave the files, the groups and the service as they are.
func (s *rescue) checkChangesNothing(m *machine, command string, wantCode int, want string) {
	s.t.Helper()
	const state = `find /etc/tocsin /etc/prometheus /etc/group -printf '%p %C@\n' 2>&1; ls -d /var/lib/tocsin/old-data-* /var/lib/tocsin/state.db /tmp/tocsin-* 2>&1
		systemctl show -p MainPID,UnitFileState tocsin`
	before := m.mustRun(state)
	out, code := m.try(command)
	if after := m.mustRun(state); code != wantCode || !strings.Contains(out, want) || after != before {
		s.t.Errorf("%s# %s: exit code %d, want %d, %q and no change:\n%s\nBefore:\n%s\nAfter:\n%s", m.name, command, code, wantCode, want, out, before, after)
	}
}
