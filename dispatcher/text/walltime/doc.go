// Package walltime parses the times, durations and time zones that people type into commands and forms.
package walltime
