package fsm

// AuditCount returns the number of audit entries ever written.
func (v *View) AuditCount() uint64 { return v.auditSeq }

// ContentSum returns the checksum of the records, which an entry without an effect leaves alone.
func (v *View) ContentSum() uint64 { return v.contentSum }
