package meta

import (
	"maps"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func TestRestoreKeepsAnEntryOfALaterRelease(t *testing.T) {
	want := map[unknownName]int64{"/future": 7}
	saved, err := DecodeMeta(Meta{Unknown: want}.Encode())
	if err != nil {
		t.Fatal(err)
	}
	from := Committed{Next: 3, Known: true, Meta: saved}
	restored := from.Restored(Restore{Sub: new(graph.Sub), Input: new(graph.Input), Next: 3})
	got, err := DecodeMeta(restored.Encode())
	if err != nil || !maps.Equal(got.Unknown, want) || len(got.Finals) > 0 {
		t.Errorf("got the entries %v and the stores %v, %v; want only the entries %v", got.Unknown, got.Finals, err, want)
	}
}
