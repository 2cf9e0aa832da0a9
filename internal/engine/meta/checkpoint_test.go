package meta_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

func TestSaved(t *testing.T) {
	s := meta.CheckpointData{Format: 2, Cluster: "c", At: 5,
		Stores: map[string]meta.CheckpointStore{"rows-v2": {TopicID: "t", Next: 7}},
		Inputs: map[string]string{"orders": "o"}, StoreFormats: map[string]string{"rows": "kind=keyvalue"}}
	b, err := s.Encode()
	if err != nil {
		t.Fatal(err)
	}
	got, err := meta.DecodeCheckpoint(b)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(s, got); d != "" {
		t.Error(d)
	}
	if got, err := meta.DecodeCheckpoint(nil); err != nil || got.Stores != nil {
		t.Errorf("no data: %+v, %v", got, err)
	}
	for _, bad := range []string{"", "x", `{"stores":[]}`, string(b[:len(b)-1])} {
		if _, err := meta.DecodeCheckpoint([]byte(bad)); err == nil {
			t.Errorf("%q was read", bad)
		}
	}
}
