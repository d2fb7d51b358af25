package doctor

// Archive is the result of comparing a node's files with its last archive. It is empty if there is no archive.
type Archive struct {
	// LostFiles lists the files that the node had when it was archived, and lacks now.
	LostFiles []string `json:"lost_files,omitempty"`
	// UnarchivedFiles lists the files that the node needs, and that the archive lacks.
	UnarchivedFiles []string `json:"unarchived_files,omitempty"`
	// ChangedFiles lists the files that have changed since they were archived.
	ChangedFiles []string `json:"changed_files,omitempty"`
}

// DiagnoseArchive reports how a node's files differ from its last archive.
func DiagnoseArchive(node string, a Archive) []Check {
	const archiveAgain = "on that node, run `tocsin snapshot archive FILE`, and keep the file with the backups"
	var rep report
	for _, path := range a.LostFiles {
		rep.warn(CheckArchive, node, path+" is missing, although files.list names it",
			"restore the file, and restart the node if it holds flags or is a drop-in; if it is no longer needed, archive the node's files again")
	}
	for _, path := range a.UnarchivedFiles {
		rep.warn(CheckArchiveAge, node, "the last archive lacks "+path, archiveAgain)
	}
	for _, path := range a.ChangedFiles {
		rep.warn(CheckArchiveAge, node, path+" has changed since the last archive", archiveAgain)
	}
	return rep
}
