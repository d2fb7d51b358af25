package rollout

import "tocsin/fsm/model"

// probeFiles reads the secret and certificate files that the running configuration names, and records the unreadable
// ones. If a file has changed since the last call, its integrations retry their failed notifications at once. The first
// call does that for all integrations with files, because those may have been repaired before the start.
//
// Contents are compared instead of modification times, because tools rewrite unchanged files, and keep the old time of
// a file that they move. Other nodes keep their back-off, because they have their own files.
func (m *Manager) probeFiles() {
	m.loadMu.Lock()
	defer m.loadMu.Unlock()
	running := m.Running()
	if running == nil {
		return
	}
	defects, sums := running.Probe()
	m.recordDefects(defects)
	var changed []model.DeliveryKey
	for key, sum := range sums {
		if last, ok := m.secretSums[key]; m.secretSums == nil || ok && last != sum {
			changed = append(changed, key)
		}
	}
	if len(changed) > 0 {
		if m.secretSums != nil {
			m.log.Info("Secret files have changed; retrying any failed notifications", "integrations", len(changed))
		}
		m.opts.Dispatcher.RetryNow(changed)
	}
	m.secretSums = sums
}
