//go:build scenarios

package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// sourceLogs are the topics of two tables.
type sourceLogs struct {
	Log
	Topics
	ends   [2]int64
	isLost bool
}

func (l *sourceLogs) Bounds(slot int) (Bounds, error)    { return Bounds{End: l.ends[slot]}, nil }
func (l *sourceLogs) Lost(int, Bounds)                   { l.isLost = true }
func (l *sourceLogs) HexID(string) string                { return "id" }
func (l *sourceLogs) TombstoneLife(string) time.Duration { return time.Hour }

// The image has the first of two stores, up to offset 1,000,000.
func TestCheckImage(t *testing.T) {
	for want, c := range map[string]struct {
		ends    [2]int64
		age     time.Duration
		formats map[string]string
	}{
		"<nil>":                 {ends: [2]int64{1_500_000, shortTail}},
		"lacks the large store": {ends: [2]int64{1_000_000, shortTail + 1}},
		"lacks most":            {ends: [2]int64{2_000_001}},
		"the log lost records":  {ends: [2]int64{999_999}},
		"deletes may be gone":   {ends: [2]int64{1_000_000}, age: 2 * time.Hour},
		"has another format":    {ends: [2]int64{1_000_000}, formats: map[string]string{"a": "other"}},
	} {
		logs := &sourceLogs{ends: c.ends}
		sub := &graph.Sub{Stores: []*state.Decl{{Name: "a", Source: "as"}, {Name: "b", Source: "bs"}}}
		r := &Replica{Config: Config{Sub: sub, Topics: logs}, log: logs, committed: []meta.Committed{{Known: true}}}
		data, err := meta.CheckpointData{At: time.Now().Add(-c.age).UnixMilli(), StoreFormats: c.formats,
			Stores: map[string]meta.CheckpointStore{"a": {TopicID: "id", Next: 1_000_000}}}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(r.CheckImage(data))
		if !strings.Contains(got, want) || logs.isLost != strings.Contains(want, "lost") {
			t.Errorf("got %s, want %s; a loss was reported: %v", got, want, logs.isLost)
		}
	}
}
