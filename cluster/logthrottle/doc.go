// Package logthrottle limits a repeated log message to one line a minute.
package logthrottle
