package store

import (
	"bytes"
	"fmt"
	"iter"

	"go.etcd.io/bbolt"

	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// Sends are all records of sends that are kept, by token.
//
// Errors: ErrDamaged, ErrClosed.
func (l *Local) Sends() ([]model.Send, error) {
	var all []model.Send
	err := l.db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucketSends).ForEach(func(_, v []byte) error {
			s, err := decode[model.Send](bucketSends, v)
			if err == nil {
				all = append(all, *s)
			}
			return err
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read the records of sends: %w", classify(err))
	}
	return all, nil
}

// keyConfigFile has the number of a version of the configuration, and the
// SHA-256 of what the node's own file said when that version came.
func keyConfigFile(name string) []byte { return []byte("config file " + name) }

// ConfigFileAt is the SHA-256 of what this node's configuration file of a name said when
// version rev of the cluster's configuration came. If nothing is kept for rev, now
// is kept and returned. Only the newest answer is kept.
//
// Errors: ErrDiskFull, ErrClosed, those of the disk.
func (l *Local) ConfigFileAt(name string, rev uint64, now [32]byte) (then [32]byte, err error) {
	then, kept := now, false
	read := func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketNode).Get(keyConfigFile(name))
		if kept = len(b) == 8+len(then) && numberOf(b[:8]) == rev; kept {
			copy(then[:], b[8:])
		}
		return nil
	}
	// An update waits for the disk even if it writes nothing.
	if err = l.db.View(read); err == nil && !kept {
		err = l.db.Update(func(tx *bbolt.Tx) error {
			if err := read(tx); err != nil || kept {
				return err
			}
			return tx.Bucket(bucketNode).Put(keyConfigFile(name), append(number(rev), now[:]...))
		})
	}
	if err != nil {
		return then, fmt.Errorf("look up what the configuration file said: %w", classify(err))
	}
	return then, nil
}

// SetConfigFileAt keeps sum as what the configuration file said when version rev
// came, in place of what was kept. It writes only if that is something else.
//
// Errors: ErrDiskFull, ErrClosed, those of the disk.
func (l *Local) SetConfigFileAt(name string, rev uint64, sum [32]byte) error {
	want, known := append(number(rev), sum[:]...), false
	err := l.db.View(func(tx *bbolt.Tx) error {
		known = bytes.Equal(tx.Bucket(bucketNode).Get(keyConfigFile(name)), want)
		return nil
	})
	if err == nil && !known {
		err = l.db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(bucketNode).Put(keyConfigFile(name), want) })
	}
	if err != nil {
		return fmt.Errorf("keep what the configuration file says: %w", classify(err))
	}
	return nil
}

// PutRecord writes a record.
func (t *Tx) PutRecord(r *model.Record) error {
	return t.put(bucketRecords, recordKey(r.Kind, r.Name), wire.Encode(r))
}

// DeleteRecord drops a record.
func (t *Tx) DeleteRecord(k model.RecordKind, name string) error {
	return t.tx.Bucket(bucketRecords).Delete(recordKey(k, name))
}

// Records are all records, by kind, then by name.
func (t *Tx) Records() iter.Seq2[*model.Record, error] {
	return ascend[model.Record](t, bucketRecords)
}

// PutAudit writes a row of the audit under its Seq.
func (t *Tx) PutAudit(a *model.AuditRow) error {
	return t.put(bucketAudit, number(a.Seq), wire.Encode(a))
}

// Audit are the rows of the audit with a Seq below before, newest first; 0 = all.
func (t *Tx) Audit(before uint64) iter.Seq2[*model.AuditRow, error] {
	if before == 0 {
		return descend[model.AuditRow](t, bucketAudit, nil)
	}
	return descend[model.AuditRow](t, bucketAudit, number(before))
}

// FirstAudit is the Seq of the oldest row of the audit, 0 if there is none.
func (t *Tx) FirstAudit() uint64 {
	k, _ := t.tx.Bucket(bucketAudit).Cursor().First()
	if k == nil {
		return 0
	}
	return numberOf(k)
}

// DeleteAudit drops a row of the audit.
func (t *Tx) DeleteAudit(seq uint64) error {
	return t.tx.Bucket(bucketAudit).Delete(number(seq))
}

func recordKey(k model.RecordKind, name string) []byte {
	return append([]byte{byte(k)}, name...)
}
