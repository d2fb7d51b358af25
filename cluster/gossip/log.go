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

	mu           sync.Mutex           // guards firstFailure
	firstFailure map[string]time.Time // when each sender's gossip first failed to decrypt
}

// unreadablePatterns match memberlist's log lines about malformed input. The rest of such a line
// may contain bytes chosen by the sender.
var unreadablePatterns = []string{
	"Decrypt packet failed", "failed to receive", "unexpected double", "unacceptable label", "Got invalid checksum",
	"msg type", "Message type", "msgType", "Failed to decode", "Failed to decompress", "Failed to read", "label header", "decode label",
	"UDP packet too short", "Failed to send error", "missing message type byte",
}

// undecryptablePatterns match memberlist's log lines about a wrong or missing key.
var undecryptablePatterns = []string{"no installed keys could decrypt", "remote state is not encrypted", "Decrypt packet failed"}

// tcpOnlyPattern matches the line that memberlist logs whenever a probe fails over UDP but succeeds
// over TCP.
var tcpOnlyPattern = regexp.MustCompile(`Was able to connect to (\S+) over TCP but UDP probes failed`)

var senderPattern = regexp.MustCompile(`from=(\S+?)(:\d+)?$`)

// maxSenders limits the senders in firstFailure.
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
	from := "unknown"
	if m := senderPattern.FindStringSubmatch(text); m != nil {
		from = m[1]
	}
	otherKey := containsAny(text, undecryptablePatterns)
	if otherKey && !w.isPersistent(from) || !w.throttle.Allow(from) {
		w.logger.Debug("Ignoring unreadable gossip", "address", from)
		return
	}
	if otherKey {
		w.logger.Warn("Refused gossip that is unencrypted or uses an unknown key", "address", from,
			"next", "if the sender should join this cluster, run `tocsin raft join ADDRESS` on it; otherwise give each cluster its own peers")
		return
	}
	w.logger.Warn("Refused malformed gossip",
		"address", from, "next", "check whether another program sends to this port, or a node has a different --cluster.label")
}

// isPersistent reports whether a sender's gossip has been undecryptable for longer than a new node
// needs to join and get the key. The first call for a sender starts the clock.
func (w *logWriter) isPersistent(from string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	since, known := w.firstFailure[from]
	if known {
		return time.Since(since) >= unreadableGracePeriod
	}
	if w.firstFailure == nil || len(w.firstFailure) >= maxSenders {
		w.firstFailure = make(map[string]time.Time)
	}
	w.firstFailure[from] = time.Now()
	return false
}

func containsAny(text string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(s string) bool { return strings.Contains(text, s) })
}
