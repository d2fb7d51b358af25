package load

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync"
	"time"
)

// Slack receives and counts the messages of a [Company]. The caller must call Close.
type Slack struct {
	*httptest.Server

	mu               sync.Mutex // guards the fields below
	firing, resolved map[string]bool
	messages         int
}

// Received counts what has arrived at a Slack.
type Received struct {
	// Firing and Resolved count the groups that were notified with that status at least once.
	Firing, Resolved int
	// Messages includes duplicates.
	Messages int
}

// NewSlack listens on a loopback address.
func NewSlack() *Slack {
	s := &Slack{firing: make(map[string]bool), resolved: make(map[string]bool)}
	s.Server = httptest.NewServer(http.HandlerFunc(s.receive))
	return s
}

// NewRemoteSlack is like NewSlack, but resembles the real service: it uses HTTPS, and takes 200 ms
// to respond.
func NewRemoteSlack() *Slack {
	s := &Slack{firing: make(map[string]bool), resolved: make(map[string]bool)}
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.receive(w, r)
		time.Sleep(200 * time.Millisecond) // the response is buffered until the handler returns
	}))
	s.Config.ErrorLog = log.New(io.Discard, "", 0) // overloaded servers abandon many handshakes
	s.StartTLS()
	return s
}

// defaultTitle captures a message's status, and the values of its two group labels.
var defaultTitle = regexp.MustCompile(`"title":"\[(FIRING:\d+|RESOLVED)\] (\S+ \S+)`)

func (s *Slack) receive(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	title := defaultTitle.FindSubmatch(body)
	if err != nil || title == nil {
		http.Error(w, "invalid_payload", http.StatusBadRequest)
		return
	}
	group := r.URL.Path + " " + string(title[2])
	s.mu.Lock()
	defer s.mu.Unlock()
	s.messages++
	if string(title[1]) == "RESOLVED" {
		s.resolved[group] = true
	} else {
		s.firing[group] = true
	}
	_, _ = io.WriteString(w, "ok")
}

// Received returns the counts so far.
func (s *Slack) Received() Received {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Received{Firing: len(s.firing), Resolved: len(s.resolved), Messages: s.messages}
}
