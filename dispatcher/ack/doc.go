// Package ack tracks which alerts are acknowledged.
//
// An acknowledgment ("I'm on it") suppresses only the repeat notifications of the alerts that it
// lists. Unlike a silence, it cannot be too broad or be forgotten: it ends when its alerts resolve,
// or after [MaxDuration].
package ack
