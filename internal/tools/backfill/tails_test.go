package backfill

import (
	"fmt"
	"os"
	"reflect"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/local"
	_ "github.com/kolkstreams/kolk/internal/testing/tier"
)

func TestTailsKeepOnlyTheRecordsThatWait(t *testing.T) {
	const records = 5000
	record := func(offset int64) engine.Record {
		return engine.Record{Offset: offset, Time: offset, Key: fmt.Append(nil, offset), Value: make([]byte, 50),
			Headers: []engine.Header{{Key: "place", Value: []byte("p")}}}
	}
	for waiting, mostFiles := range map[int64]int{0: 0, 1: 1, 400: 12} {
		dir, p := t.TempDir(), local.Partition{Topic: "sorted", Number: 1}
		ts := newTails(dir, 0, 1)
		for offset := range int64(records) {
			if err := ts.add(p, new(record(offset)), max(offset-waiting, 0)); err != nil {
				t.Fatal(err)
			}
		}
		next := records - 1 - waiting
		err := ts.read(p, next, func(got engine.Record) error {
			if want := record(next); !reflect.DeepEqual(got, want) {
				return fmt.Errorf("got %v, want %v", got, want)
			}
			next++
			return nil
		})
		files, _ := os.ReadDir(dir)
		if err != nil || next != records || len(files) > mostFiles {
			t.Errorf("with %d that wait, it has read up to %d, and has %d files: %v", waiting, next, len(files), err)
		}
	}
}
