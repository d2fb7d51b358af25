package doctor

import (
	"fmt"
	"slices"
	"strings"
)

func checkConfigFile(rep *report, n *Facts) {
	// Warn the operator against copying the masked configuration into the file, because every
	// reload would then fail.
	const maskedAdvice = "do not overwrite it with the output of `tocsin config show`, in which secrets are masked"
	name, c := n.name(), &n.Config
	for _, problem := range c.LeftOut {
		rep.fail(CheckTeams, name, problem, "correct the team's file, then run `tocsin config apply --team TEAM FILE`")
	}
	switch {
	case c.Path == "":
	case c.Error != "":
		rep.warn(CheckConfigFile, name, c.Path+" cannot be read: "+c.Error, "the cluster keeps its configuration; correct or restore the file, but "+maskedAdvice)
	case c.Invalid:
		rep.warn(CheckConfigFile, name, c.Path+" is not valid, so the node runs the cluster's configuration without its changes", "`tocsin config check "+c.Path+"` lists the problems; correct them and reload")
	case c.RolledBack:
		rep.warn(CheckConfigFile, name, fmt.Sprintf("%s holds version %d, which was rolled back", c.Path, c.OldRev),
			fmt.Sprintf("undo that change in the file, or its next edit and reload brings the change back; `tocsin config diff %d` shows what to change; %s", c.OldRev, maskedAdvice))
	case c.OldRev != 0:
		rep.warn(CheckConfigFile, name, fmt.Sprintf("%s differs from the cluster's configuration: it holds version %d, which a newer version has replaced", c.Path, c.OldRev),
			fmt.Sprintf("copy the newer file to this node; `tocsin config diff %d` shows what changed; %s", c.OldRev, maskedAdvice))
	case c.Differs:
		rep.warn(CheckConfigFile, name, c.Path+" differs from the cluster's configuration", "`tocsin config plan "+c.Path+"` shows the difference; then run `tocsin config apply "+c.Path+"`, or edit the file by hand; "+maskedAdvice)
	default:
		rep.ok(CheckConfigFile, name, c.Path+" matches the cluster's configuration")
	}
}

// LocalFile is a file named in the configuration, such as a password file. Each node reads it from
// its own disk.
type LocalFile struct {
	Path string `json:"path"`
	// Name identifies the file across nodes. Path cannot, because their configuration directories
	// may differ.
	Name string `json:"name"`
	// Digest is a hash of the content. Digests from two nodes are comparable only if they have the
	// same Facts.Round. Digest is empty if the file is allowed to differ between nodes, or if Error
	// is set.
	Digest string `json:"digest,omitempty"`
	Error  string `json:"error,omitempty"`
}

// checkLocalFiles reports local files that are unreadable or differ between nodes.
func checkLocalFiles(rep *report, nodes []*Facts) {
	type fileKey struct{ round, name string }
	files := map[fileKey]*fileCopies{}
	for _, n := range nodes {
		for _, file := range n.Files {
			if file.Error != "" {
				rep.fail(CheckLocalFiles, n.name(), "the node cannot read a file that the configuration refers to: "+file.Error, "create the file, and make it readable by the user that runs Tocsin")
			}
			if file.Digest == "" {
				continue
			}
			p := fileKey{n.Round, file.Name}
			if files[p] == nil {
				files[p] = &fileCopies{path: file.Path, nodes: map[string][]string{}}
			}
			files[p].nodes[file.Digest] = append(files[p].nodes[file.Digest], n.name())
		}
	}
	var differ []string
	for _, c := range files {
		if len(c.nodes) > 1 {
			differ = append(differ, c.String())
		}
	}
	slices.Sort(differ)
	for _, text := range slices.Compact(differ) {
		rep.warn(CheckLocalFiles, "", text, "copy the right file to all nodes; it is read for each notification, so no reload is needed")
	}
	if len(files) > 0 {
		rep.okIfUnreportedAnywhere(CheckLocalFiles, "all nodes have the same files")
	}
}

// fileCopies describes the copies of one file on different nodes.
type fileCopies struct {
	path  string
	nodes map[string][]string // node names by digest
}

func (c *fileCopies) String() string {
	var groups []string
	for _, names := range c.nodes {
		groups = append(groups, strings.Join(names, " and "))
	}
	slices.Sort(groups)
	return fmt.Sprintf("%s has one content on %s", c.path, strings.Join(groups, ", another on "))
}
