package fsm

// AuditCount returns the number of audit entries ever written.
func (v *View) AuditCount() uint64 { return v.auditSeq }
