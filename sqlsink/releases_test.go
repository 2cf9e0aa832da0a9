package sqlsink

import (
	"bytes"
	"encoding/json/v2"
	"os"
	"testing"
)

func TestOffsetMetadataOfReleases(t *testing.T) {
	sameNote(t, "0fb7daf8", note{Version: noteVersion, At: 3000, CaughtUp: 2000, Gap: gap{Offset: 7, At: 1000}})
	sameNote(t, "c69c8e81", note{Version: noteVersion, At: 3000, Contents: contents{MayBeEmpty: true, EmptiedAt: 4000},
		Writes: signature{Statement: "hash", Table: "totals"}})
}

func sameNote(t *testing.T, release string, want note) {
	t.Helper()
	written, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	stored, err := os.ReadFile("testdata/metadata-" + release)
	if err != nil {
		t.Fatal(err)
	}
	var got note
	err = json.Unmarshal(stored, &got)
	if err != nil || got != want {
		t.Errorf("read %+v, %v", got, err)
	}
	if !bytes.Equal(written, stored) {
		t.Errorf("wrote %s, want %s", written, stored)
	}
}
