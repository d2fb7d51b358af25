package sender

import (
	"sync"

	"tocsin/fsm/model"
)

// integrationKey identifies the integration across groups.
func (s *Sender) integrationKey() model.DeliveryKey {
	return model.DeliveryKey{Receiver: s.Key.Receiver, Integration: s.Key.Integration}
}

// perIntegration maps each integration to a value, by default zero. It is ready for concurrent use without setup.
type perIntegration[T comparable] struct{ byKey sync.Map }

func (m *perIntegration[T]) get(key model.DeliveryKey) T {
	v, _ := m.byKey.Load(key)
	value, _ := v.(T)
	return value
}

func (m *perIntegration[T]) set(key model.DeliveryKey, value T) {
	var zero T
	if value == zero {
		m.byKey.Delete(key)
		return
	}
	m.byKey.Store(key, value)
}

// prune forgets the integrations that no longer exist.
func (m *perIntegration[T]) prune(exists func(receiver, integration string) bool) {
	for k := range m.byKey.Range {
		if key, _ := k.(model.DeliveryKey); !exists(key.Receiver, key.Integration) {
			m.byKey.Delete(key)
		}
	}
}
