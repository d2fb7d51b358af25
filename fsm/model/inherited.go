package model

// Inherited is data that a node brings from an Alertmanager or from its previous cluster. It takes
// effect on that node alone until the cluster has imported it, so that silenced alerts stay
// silenced and notifications are not repeated in the meantime. It is immutable once shared.
type Inherited struct {
	// Silences is keyed by silence ID.
	Silences map[string]*Silence
	// Sent holds the last notification for each delivery key.
	Sent map[DeliveryKey]Overlay
	Acks []Record
}

// NewInherited returns an empty Inherited whose maps are ready for use.
func NewInherited() *Inherited {
	return &Inherited{Silences: make(map[string]*Silence), Sent: make(map[DeliveryKey]Overlay)}
}
