package rollout

import "tocsin/fsm/model"

// probeFiles reads the files that the running configuration names. It records their defects, and ends the back-off
// of the integrations whose files have changed since the last call. The first call ends it for all that have files,
// which may have been repaired before the start.
//
// Only contents count: tools rewrite unchanged files, and keep the old time of a file that they move. Other nodes
// keep waiting, because they have their own files.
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
