package app

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/cmd/internal/install"
	"tocsin/cmd/internal/nodefiles"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/loop"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/doctor"
)

// archiveCheckInterval is the pause between comparisons of the node's files with its last archive.
const archiveCheckInterval = time.Minute

// alwaysRetainedVersions is the number of newest versions that the history never drops; see fsm.MaxConfigVersions.
const alwaysRetainedVersions = 20

// tlsFiles lists the files that the flags for TLS name, directly or not.
func (n *Node) tlsFiles() []string {
	web, cluster := n.opts.Settings.Web.Server.ConfigFile, n.opts.Settings.Cluster.TLSConfigFile
	paths := slices.Concat([]string{web, cluster}, nodefiles.NamedIn(web), nodefiles.NamedIn(cluster))
	return slices.DeleteFunc(paths, func(path string) bool { return path == "" })
}

// neededFiles lists the files that this node needs besides a backup, and the given ones.
func (n *Node) neededFiles(others ...string) []string {
	units := nodefiles.UnitFiles(install.UnitDir, filepath.Base(os.Args[0]), install.EnvFile)
	return nodefiles.List(n.opts.Settings.configFiles(), n.rollout.Running(), slices.Concat(n.tlsFiles(), units, others)...)
}

// describeFiles returns what belongs in this node's archive.
func (n *Node) describeFiles() apitypes.NodeFiles {
	s := &n.opts.Settings
	files := apitypes.NodeFiles{
		Paths: n.neededFiles(s.Cluster.JoinTokenFile), Unreadable: map[string]string{}, List: nodefiles.ListPath(s.ConfigFile), UID: os.Geteuid(),
	}
	for _, path := range n.tlsFiles() {
		if err := config.CheckReadable(path); err != nil {
			files.Unreadable[path] = err.Error()
		}
	}
	if running := n.rollout.Running(); running != nil {
		for _, f := range running.Files {
			if _, err := f.MAC(nil); err != nil {
				files.Unreadable[f.Path] = err.Error()
			}
		}
	}
	return files
}

// compareArchive compares this node's files with its last archive. The join token may differ, because a new
// machine gets a new one. So may the configuration, because each backup has it.
func (n *Node) compareArchive() doctor.Archive {
	s := &n.opts.Settings
	list := nodefiles.LoadList(nodefiles.ListPath(s.ConfigFile))
	if len(list.Paths) == 0 {
		return doctor.Archive{}
	}
	replaceable := []string{s.Cluster.JoinTokenFile}
	if n.retainsConfigOf(list.Time) {
		replaceable = append(replaceable, nodefiles.List(s.configFiles(), nil)...)
	}
	isReplaceable := func(path string) bool { return slices.Contains(replaceable, path) }
	return doctor.Archive{
		LostFiles:       list.Lost(),
		UnarchivedFiles: slices.DeleteFunc(list.Unlisted(nodefiles.WithUnitInputs(n.neededFiles())), isReplaceable),
		ChangedFiles:    slices.DeleteFunc(list.Changed(), isReplaceable),
	}
}

// retainsConfigOf reports whether the history surely has the version that was active at a time. Without that
// version, a restored cluster would take the archive's files for a new deployment, and apply them.
func (n *Node) retainsConfigOf(at time.Time) bool {
	active := n.machine.View().Config()
	if active == nil || active.Rev <= alwaysRetainedVersions {
		return true
	}
	oldest, _ := n.machine.ConfigVersion(active.Rev - alwaysRetainedVersions + 1) // nil after an error
	return oldest != nil && oldest.Stamp.Time().Before(at)
}

// watchArchive exports the number of files for which the last archive is outdated. A scrape doesn't look at the
// files itself, because their volume may hang.
func (n *Node) watchArchive() {
	outdated := promauto.With(n.opts.Registerer).NewGauge(prometheus.GaugeOpts{
		Name: "tocsin_archive_outdated_files",
		Help: "Number of needed files that this node's last archive lacks, or that have changed since.",
	})
	n.startTask("archive check", closeTimeout, func(ctx context.Context) error {
		for {
			a := n.compareArchive()
			outdated.Set(float64(len(a.UnarchivedFiles) + len(a.ChangedFiles)))
			if !loop.Sleep(ctx, archiveCheckInterval) {
				return nil
			}
		}
	})
}
