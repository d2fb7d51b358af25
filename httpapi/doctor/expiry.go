package doctor

import (
	"cmp"
	"fmt"
	"time"
)

// Thresholds of the backup and certificate checks.
const (
	maxBackupAge           = 48 * time.Hour
	minCertificateValidity = 7 * 24 * time.Hour
)

// BackupFix is the remedy for the problem that [DescribeBackupError] describes.
const BackupFix = "create the directory, with free space and the service's user as its owner; the node retries every minute"

// DescribeBackupError says that a node's scheduled backups fail with the given error.
func DescribeBackupError(err string) string {
	return "this node cannot write its scheduled backups: " + err
}

// checkCertificatesAndBackup reports certificates that are unusable or expire soon, and backups
// that fail or are too old.
func checkCertificatesAndBackup(rep *report, n *Facts) {
	name := n.name()
	if n.TLSProblem != "" {
		rep.fail(CheckCertificate, name, n.TLSProblem, "restore the files; they are read for each connection, so no restart is needed")
	}
	if n.CertificateExpiry != nil {
		remaining := n.CertificateExpiry.Sub(n.Time)
		switch text := "the node's certificate expires at " + n.CertificateExpiry.UTC().Format("2006-01-02 15:04 MST"); {
		case remaining <= 0:
			rep.fail(CheckCertificate, name, text, "the other nodes reject the certificate; see this node's log and `tocsin help security-nodes`")
		case remaining < minCertificateValidity:
			rep.warn(CheckCertificate, name, text, "replace the files that --cluster.tls-config names; no restart is needed")
		default:
			rep.ok(CheckCertificate, name, text)
		}
	}
	if problem := cmp.Or(n.BackupDirError, n.BackupError); problem != "" {
		rep.warn(CheckBackup, name, DescribeBackupError(problem), BackupFix)
	} else if n.LastBackup != nil {
		age := n.Time.Sub(*n.LastBackup).Round(time.Minute)
		if age > maxBackupAge {
			rep.warn(CheckBackup, name, fmt.Sprintf("the last successful backup is %v old", age),
				"see the node's log for backup errors; `tocsin snapshot save FILE` creates a backup now")
		} else {
			rep.ok(CheckBackup, name, fmt.Sprintf("%v old", age))
		}
	}
}
