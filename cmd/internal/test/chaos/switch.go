//go:build linux

package chaos

import (
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Switch is an Ethernet switch in user space. Each host's interface is a TAP device, and the Switch
// holds its other end. The hosts use the kernel's TCP stack, so retransmissions and half-open
// connections are real. A Switch is safe for concurrent use.
//
// Hosts are identified by the last byte of their MAC address, which is also the last byte of their
// IP address. There is no address learning and no broadcast.
type Switch struct {
	mu    sync.RWMutex
	ports map[byte]*os.File
	links map[pair]Link
	watch func(from, to byte, frame []byte)

	readers sync.WaitGroup
	delayed atomic.Int64 // packets in flight on slow links
}

type pair struct{ from, to byte }

// maxDelayed limits the packets in flight on slow links. Further packets are dropped.
const maxDelayed = 1 << 14

func newSwitch() *Switch {
	return &Switch{ports: map[byte]*os.File{}, links: map[pair]Link{}}
}

// plug connects a host. The switch takes ownership of tap.
func (sw *Switch) plug(host byte, tap *os.File) {
	sw.mu.Lock()
	sw.ports[host] = tap
	sw.mu.Unlock()
	sw.readers.Go(func() { sw.read(host, tap) })
}

// Set configures one direction of a link.
func (sw *Switch) Set(from, to byte, l Link) {
	sw.mu.Lock()
	defer sw.mu.Unlock()
	sw.links[pair{from, to}] = l
}

// SetBoth configures both directions of a link.
func (sw *Switch) SetBoth(a, b byte, l Link) {
	sw.Set(a, b, l)
	sw.Set(b, a, l)
}

// Watch calls f for every frame before it is forwarded. f must be fast.
func (sw *Switch) Watch(f func(from, to byte, frame []byte)) {
	sw.mu.Lock()
	defer sw.mu.Unlock()
	sw.watch = f
}

// Heal removes all link faults.
func (sw *Switch) Heal() {
	sw.mu.Lock()
	defer sw.mu.Unlock()
	clear(sw.links)
}

// close unplugs all hosts and waits for their readers.
func (sw *Switch) close() {
	sw.mu.Lock()
	for _, tap := range sw.ports {
		_ = tap.Close() // nothing is buffered
	}
	sw.mu.Unlock()
	sw.readers.Wait()
}

func (sw *Switch) read(from byte, tap *os.File) {
	buf := make([]byte, 1<<16)
	for {
		n, err := tap.Read(buf)
		if err != nil {
			return
		}
		const typeAt, header = 12, 14
		if n < header || buf[typeAt] != 8 || buf[typeAt+1] != 0 {
			continue // not IPv4
		}
		sw.forward(from, buf[5], buf[:n])
	}
}

// forward delivers a frame, subject to the faults of its link.
func (sw *Switch) forward(from, to byte, frame []byte) {
	sw.mu.RLock()
	watch := sw.watch
	sw.mu.RUnlock()
	if watch != nil {
		watch(from, to, frame)
	}
	sw.mu.RLock()
	out, l := sw.ports[to], sw.links[pair{from, to}]
	sw.mu.RUnlock()
	switch {
	case out == nil || l.Cut || classify(frame)&l.Block != 0:
	case l.Loss > 0 && rand.Float64() < l.Loss:
	case l.Delay == 0:
		_, _ = out.Write(frame) // a failed write is a lost packet
	case sw.delayed.Add(1) > maxDelayed:
		sw.delayed.Add(-1)
	default:
		frameCopy := append([]byte(nil), frame...)
		time.AfterFunc(l.Delay, func() {
			sw.delayed.Add(-1)
			_, _ = out.Write(frameCopy)
		})
	}
}
