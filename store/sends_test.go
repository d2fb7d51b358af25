package store_test

import (
	"errors"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"tocsin/fsm/model"
	"tocsin/store"
)

func TestSends(t *testing.T) {
	path := filepath.Join(t.TempDir(), "local.db")
	l := openLocal(t, path, time.Unix(1, 0))
	key := model.DeliveryKey{Group: "a", Receiver: "r"}
	begun := model.Send{Key: key, Token: model.Token{1}, Phase: model.SendBegun}
	done := model.Send{
		Key: key, Token: model.Token{2}, Phase: model.SendDone,
		Settlement: model.Settlement{Key: key, Token: model.Token{2}, Firing: model.NewAlertSet(3, 4)},
	}
	for _, s := range []model.Send{done, begun, {Key: key, Token: model.Token{3}}} {
		l.Journal.PutSend(s)
	}
	l.Journal.DropSend(model.Token{3})
	l.Journal.DropSend(model.Token{4})
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = openLocal(t, path, time.Unix(1, 0))
	got, err := l.Journal.Sends()
	if want := []model.Send{begun, done}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Sends after reopening = %+v, %v; want %+v", got, err, want)
	}
	l.Journal.DropSend(begun.Token)
	l.Journal.DropSend(done.Token)
	if err := l.Journal.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, err := l.Journal.Sends(); err != nil || len(got) != 0 {
		t.Errorf("Sends after dropping all = %+v, %v; want none", got, err)
	}
}

// OpenLocal adds the bucket for sends to a file that lacks it.
func TestOlderLocalFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "local.db")
	l := openLocal(t, path, time.Unix(1, 0))
	overlay := model.Overlay{Key: model.DeliveryKey{Group: "a"}, Origin: "n1", Epoch: 1, Seq: 1}
	l.Journal.PutOverlay(overlay)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	editBolt(t, path, func(tx *bbolt.Tx) error {
		return tx.DeleteBucket([]byte("sends"))
	})
	l = openLocal(t, path, time.Unix(1, 0))
	if got, err := l.Journal.Sends(); err != nil || len(got) != 0 {
		t.Errorf("Sends = %v, %v; want none", got, err)
	}
	if got, err := l.Journal.Overlays(); err != nil || len(got) != 1 {
		t.Errorf("Overlays = %v, %v; want one", got, err)
	}
}

// An undecodable record is reported as ErrDamaged.
func TestDamagedLocalRecords(t *testing.T) {
	path := filepath.Join(t.TempDir(), "local.db")
	if err := openLocal(t, path, time.Unix(1, 0)).Close(); err != nil {
		t.Fatal(err)
	}
	editBolt(t, path, func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("sends")).Put(make([]byte, 16), []byte{0xff})
	})
	if _, err := store.OpenLocal(path, store.Options{}); !errors.Is(err, store.ErrDamaged) {
		t.Errorf("OpenLocal with a corrupt record = %v, want ErrDamaged", err)
	}
}
