package transport

import (
	"log/slog"
	"net"
	"sync"
)

// maxHellos limits the concurrent hello exchanges of a helloListener. See ConnLimit.
const maxHellos = 64

// helloListener accepts connections and returns those that pass the hello exchange.
type helloListener struct {
	listener net.Listener
	hello    func(net.Conn) (net.Conn, error)
	log      *slog.Logger
	conns    chan net.Conn
	done     chan struct{}
	wg       sync.WaitGroup
	pending  *ConnLimit
	once     sync.Once
}

// Listen returns a listener for incoming connections of protocol that have passed the hello
// exchange. A protocol can have only one listener at a time. The caller must close it.
func (p *Port) Listen(protocol string) net.Listener {
	l := &helloListener{
		listener: p.opts.Mux.Protocol(protocol),
		hello:    func(c net.Conn) (net.Conn, error) { return p.acceptHello(c, protocol) },
		log:      p.opts.Logger,
		conns:    make(chan net.Conn),
		done:     make(chan struct{}),
		pending:  NewConnLimit(maxHellos, p.opts.IsKnownHost),
	}
	l.wg.Go(l.run)
	return l
}

func (l *helloListener) run() {
	for {
		c, err := l.listener.Accept()
		if err != nil {
			l.stop()
			return
		}
		if l.pending.Add(c) {
			l.wg.Go(func() { l.handshake(c) })
		} else {
			_ = c.Close()
		}
	}
}

func (l *helloListener) handshake(c net.Conn) {
	identified, err := l.hello(c)
	l.pending.Remove(c)
	if err != nil {
		l.log.Debug("Connection refused", "remote", c.RemoteAddr(), "err", err)
		_ = c.Close()
		return
	}
	select {
	case l.conns <- identified:
	case <-l.done:
		_ = identified.Close()
	}
}

// stop aborts all pending hello exchanges.
func (l *helloListener) stop() {
	l.once.Do(func() {
		close(l.done)
		l.pending.Close()
	})
}

// Accept implements net.Listener.
func (l *helloListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close stops accepting and waits for pending hello exchanges to end.
func (l *helloListener) Close() error {
	l.stop()
	err := l.listener.Close()
	l.wg.Wait()
	return err
}

// Addr implements net.Listener.
func (l *helloListener) Addr() net.Addr { return l.listener.Addr() }
