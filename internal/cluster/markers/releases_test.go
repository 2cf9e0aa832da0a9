package markers

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func TestLedgerOfReleases(t *testing.T) {
	p, txn := partition{"out", 2}, transaction{ProducerID: 7, ProducerEpoch: 5}
	want := ledger{p: {Partition: p, Commit: &record{Offset: 100, Producer: 7, Epoch: 3}, Aborted: true, AtRisk: true,
		Repair: 4, isUrgent: true, wasOffline: true}}
	file := filepath.Join(t.TempDir(), "markers-0")
	err := want.save(file, txn)
	if err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	stored, err := os.ReadFile("testdata/markers-0fb7daf8")
	if err != nil || !bytes.Equal(written, stored) {
		t.Errorf("wrote %q, want %q: %v", written, stored, err)
	}
	got := make(ledger)
	got.load("testdata/markers-0fb7daf8", txn)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("read %+v, want %+v", got[p], want[p])
	}
}
