// Package envfile reads and edits a systemd EnvironmentFile, and the flags in its values.
package envfile
