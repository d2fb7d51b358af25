package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher/text/walltime"
)

func TestWideCellShiftsOnlyItsRow(t *testing.T) {
	var out strings.Builder
	wide, table := strings.Repeat("x", maxColumnWidth+1), newTable(&out)
	table.row("ID", "MATCHERS", "BY")
	table.row("1", wide, "ann")
	table.row("2", "a=b\r", "bob")
	want := "ID  MATCHERS  BY\n1   " + wide + "  ann\n2   a=b       bob\n"
	if err := table.flush(); err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", out.String(), err, want)
	}
}

func TestShortRowEndsColumns(t *testing.T) {
	var out strings.Builder
	table := newTable(&out)
	table.row("Größe", "1", "a")
	table.row("ID", "a last cell")
	table.row("#", "222", "b")
	table.row()
	table.row("x", "", "c")
	want := "Größe  1  a\nID     a last cell\n#      222  b\n\nx    c\n"
	if err := table.flush(); err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", out.String(), err, want)
	}
}

func TestOwnSecretsWithByteOrderMark(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte("\uFEFFsesame\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := readAPIToken(file); got != "sesame" {
		t.Errorf("readAPIToken() = %q, %v; want sesame", got, err)
	}
	if got, err := (&keyFlags{passphrase: file}).readKey(); got.Passphrase != "sesame" || got.MarkedPassphrase != "\uFEFFsesame" {
		t.Errorf("readKey() = %+v, %v; want the passphrase without and with the mark", got, err)
	}
}

func TestNowAsTime(t *testing.T) {
	now := time.Date(2027, 1, 9, 22, 0, 0, 0, time.UTC)
	con := &console{stderr: io.Discard, utc: true, now: func() time.Time { return now }}
	if got, err := con.parseTime("--start", "now", walltime.Next, now.Add(time.Hour)); err != nil || !got.Equal(now) {
		t.Errorf("parseTime(now) = %v, %v; want %v", got, err, now)
	}
}
