package button

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/loop"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/service/oncall"
	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// Bots is a set of bots. Bit n stands for the nth token in the order of botsOf, which is the same on all
// nodes. Only AllBots includes the bots after the 64th.
type Bots = uint64

// AllBots is the set of all bots.
const AllBots Bots = math.MaxUint64

// Options configures a [Service]. Only Changes and Registerer are optional.
type Options struct {
	Groups    func(dispatcher.GroupFilter) []dispatcher.GroupView
	Acks      *oncall.Acks
	Silences  *silences.Service
	CatchUp   oncall.CatchUpFunc
	ClusterID func() model.ClusterID
	// LinkSecret returns the secret that signs Ack links, or nil while the node has none.
	LinkSecret func() []byte
	// Changes tells an alert that has flapped since a message from a new one.
	Changes *statelog.Log
	// HasAlerts reports whether the node has got the other nodes' alerts since it started.
	HasAlerts func() bool
	// Turn returns the bots to which this node must listen.
	Turn func() Bots
	// SetFailing tells the other nodes which bots to take over. It must not block.
	SetFailing func(Bots)
	HasQuorum  func() bool
	NodeName   func() string
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Service listens for button presses and carries them out. It has no goroutine while no receiver has
// buttons. It is safe for concurrent use.
type Service struct {
	opts              Options
	presses, failures *prometheus.CounterVec
	config            atomic.Pointer[config.Config]
	// ctx ends with Close.
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu sync.Mutex // guards the fields below
	// stop ends the goroutines of the current configuration.
	stop      context.CancelFunc
	services  []string
	listeners map[botKey]*listener
}

// New returns a Service. The caller must call Close.
func New(o Options) *Service {
	metrics := promauto.With(o.Registerer)
	s := &Service{
		opts: o, stop: func() {},
		presses: metrics.NewCounterVec(prometheus.CounterOpts{
			Name: "tocsin_button_presses_total", Help: "Button presses that this node has received, by outcome.",
		}, []string{"service", "outcome"}),
		failures: metrics.NewCounterVec(prometheus.CounterOpts{
			Name: "tocsin_button_connection_failures_total", Help: "Failed attempts to listen for button presses.",
		}, []string{"service"}),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Apply switches to a configuration, and reconnects. It does not block.
func (s *Service) Apply(c *config.Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop()
	s.config.Store(c)
	services := make(map[string]bool)
	for _, bot := range botsOf(c) {
		services[bot.Service] = true
	}
	s.services, s.listeners = slices.Sorted(maps.Keys(services)), nil
	if len(services) == 0 || s.ctx.Err() != nil {
		return
	}
	ctx, stop := context.WithCancel(s.ctx)
	s.stop = stop
	s.running.Go(func() {
		for s.reconcile(ctx, c); loop.Tick(ctx, checkInterval); {
			s.reconcile(ctx, c)
		}
	})
}

// Close closes all connections, and waits for their goroutines.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}

// Status returns the services and this node's problems, or nil if no receiver has buttons. The caller
// must fill in Listener.
func (s *Service) Status() *model.ButtonStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.services) == 0 {
		return nil
	}
	status := &model.ButtonStatus{Services: s.services}
	for _, l := range s.listeners {
		if p := l.problem.Load(); p != nil {
			status.Problems = append(status.Problems, *p)
		}
	}
	slices.SortFunc(status.Problems, func(a, b model.ButtonProblem) int { return strings.Compare(a.Service+a.Receiver, b.Service+b.Receiver) })
	return status
}

// botsOf yields the bots of all receivers that have buttons, each with the receiver's name. The
// teams' receivers come last, so that a shared bot uses the main file's network settings.
func botsOf(c *config.Config) iter.Seq2[string, *notify.Bot] {
	return func(yield func(string, *notify.Bot) bool) {
		var names []string
		for name, p := range c.Extensions.Receivers {
			if len(p.Buttons) > 0 {
				names = append(names, c.Extensions.WithMembers(name)...)
			}
		}
		names = slices.DeleteFunc(names, func(name string) bool { return c.Receivers[name] == nil })
		slices.SortFunc(names, func(a, b string) int {
			return slices.Compare([]string{c.Extensions.TeamOf(a), a}, []string{c.Extensions.TeamOf(b), b})
		})
		for _, name := range names {
			for _, i := range c.Receivers[name].Integrations {
				if i.Bot() != nil && !yield(name, i.Bot()) {
					return
				}
			}
		}
	}
}

// botKey identifies a connection. If the token cannot be read, the error, which names the file, stands in for it.
type botKey struct{ service, token string }

// reconcile starts and stops listeners, so that the node has one for each token whose turn it has. A failing
// listener keeps trying, and so gets its bot back from the node that has taken over.
func (s *Service) reconcile(ctx context.Context, c *config.Config) {
	wanted := make(map[botKey]*listener)
	if turn := s.opts.Turn(); turn != 0 {
		for receiver, bot := range botsOf(c) {
			token, err := bot.Token()
			key := botKey{bot.Service, token}
			if err != nil {
				key.token = err.Error()
			}
			if wanted[key] == nil {
				wanted[key] = &listener{service: s, bot: bot, bit: 1 << len(wanted), receiver: receiver, token: token, tokenErr: err}
			}
		}
		maps.DeleteFunc(wanted, func(_ botKey, l *listener) bool { return turn != AllBots && turn&l.bit == 0 })
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	var failing Bots
	for key, l := range s.listeners {
		if wanted[key] == nil {
			l.stop()
			continue
		}
		if l.ownFailures.Load() >= handOverFailures {
			failing |= wanted[key].bit
		}
		wanted[key] = l
	}
	s.opts.SetFailing(failing)
	for _, l := range wanted {
		if l.stop == nil {
			listenCtx, stop := context.WithCancel(ctx)
			l.stop = stop
			s.running.Go(func() { l.run(listenCtx) })
		}
	}
	s.listeners = wanted
}
