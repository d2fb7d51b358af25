package gossip

import (
	"bytes"
	"context"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"tocsin/cluster/logthrottle"
	"tocsin/fsm/model"
)

// logWriter converts memberlist's log lines ("[WARN] memberlist: text") to slog records. Most of
// memberlist's warnings concern single lost packets, so errors and warnings are lowered by one
// level. Anyone can send unreadable messages, so those are throttled per sender.
type logWriter struct {
	logger   *slog.Logger
	throttle logthrottle.Throttle
	// hasSharedKey reports whether this node has the key of a cluster or of a join token.
	hasSharedKey func() bool

	mu       sync.Mutex               // guards failures
	failures map[string]failurePeriod // by sender
}

// failurePeriod is the time in which a sender's gossip has kept failing to decrypt.
type failurePeriod struct{ first, last time.Time }

// unreadablePatterns match memberlist's log lines about malformed input. The rest of such a line
// may contain bytes chosen by the sender.
var unreadablePatterns = []string{
	"Decrypt packet failed", "failed to receive", "unexpected double", "unacceptable label", "Got invalid checksum",
	"msg type", "Message type", "msgType", "Failed to decode", "Failed to decompress", "Failed to read", "label header", "decode label",
	"UDP packet too short", "Failed to send error", "missing message type byte",
}

// unknownKeyPattern matches memberlist's errors about a wrong key.
const unknownKeyPattern = "no installed keys could decrypt"

// undecryptablePatterns also match those about gossip that is not encrypted, such as an Alertmanager's.
var undecryptablePatterns = []string{unknownKeyPattern, "remote state is not encrypted", "Decrypt packet failed"}

// tcpOnlyPattern matches the line that memberlist logs whenever a probe fails over UDP but succeeds
// over TCP.
var tcpOnlyPattern = regexp.MustCompile(`Was able to connect to (\S+) over TCP but UDP probes failed`)

var senderPattern = regexp.MustCompile(`from=(\S+?)(:\d+)?$`)

// unknownSender stands for the sender of a line that names none, such as one about this node's own request.
const unknownSender = "unknown"

// maxSenders limits the senders in failures.
const maxSenders = 256

// Write logs one line.
func (w *logWriter) Write(b []byte) (int, error) {
	level, text := slog.LevelDebug, string(bytes.TrimSpace(b))
	if tag, rest, ok := strings.Cut(text, "] "); ok && strings.HasPrefix(tag, "[") {
		text = rest
		switch tag[1:] {
		case "ERR", "ERROR":
			level = slog.LevelWarn
		case "WARN":
			level = slog.LevelInfo
		}
	}
	// logOtherClusterNodes has already logged this, with more detail.
	if strings.Contains(text, errOtherCluster.Error()) {
		level = slog.LevelDebug
	}
	if containsAny(text, unreadablePatterns) || containsAny(text, undecryptablePatterns) {
		w.logUnreadable(text)
		return len(b), nil
	}
	if m := tcpOnlyPattern.FindStringSubmatch(text); m != nil {
		if w.throttle.Allow(m[1]) {
			w.logger.Info("Node does not respond over UDP; gossip falls back to TCP", "node", model.NodeID(m[1]))
		}
		return len(b), nil
	}
	w.logger.Log(context.Background(), level, strings.TrimPrefix(text, "memberlist: ")) //nolint:sloglint // passes on the library's message
	return len(b), nil
}

func (w *logWriter) logUnreadable(text string) {
	from := unknownSender
	if m := senderPattern.FindStringSubmatch(text); m != nil {
		from = m[1]
	}
	switch {
	case containsAny(text, undecryptablePatterns) && !w.isSendersFault(from), !w.throttle.Allow(from):
		w.logger.Debug("Ignoring unreadable gossip", "address", from)
	case strings.Contains(text, unknownKeyPattern):
		w.logger.Warn("Refused gossip that uses an unknown key", "address", from,
			"next", "if the sender should join this cluster, run `tocsin raft join ADDRESS` on it; otherwise give each cluster its own peers")
	case containsAny(text, undecryptablePatterns):
		w.logger.Warn("Refused unencrypted gossip", "address", from,
			"next", "the sender is probably an Alertmanager; unless you are replacing it, remove this node from its --cluster.peer")
	default:
		w.logger.Warn("Refused malformed gossip",
			"address", from, "next", "check whether another program sends to this port, or a node has a different --cluster.label")
	}
}

// isSendersFault records that a sender's gossip was undecryptable, and reports whether that has lasted longer than
// a new node needs to get the key. A node that has yet to join can read no member, however long joining takes.
func (w *logWriter) isSendersFault(from string) bool {
	if from == unknownSender || !w.hasSharedKey() {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	period, known := w.failures[from]
	if w.failures == nil || !known && len(w.failures) >= maxSenders {
		w.failures = make(map[string]failurePeriod)
	}
	if now.Sub(period.last) > sightingTTL {
		period.first = now
	}
	period.last = now
	w.failures[from] = period
	return now.Sub(period.first) >= unreadableGracePeriod
}

func containsAny(text string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(s string) bool { return strings.Contains(text, s) })
}
