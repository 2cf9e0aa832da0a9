//go:build scenarios

package apptest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func copyingFrom(o topology.Offset) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words, topology.From(o)).To(texts)
	return b
}

// sendKey produces a record whose value is its key.
func (w *World) sendKey(topic string, partition int32, key string, at time.Time) {
	w.SendN(1, func(int) *kgo.Record {
		return &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key), Value: []byte(key), Timestamp: at}
	})
}

// hasKeys fails the test unless a topic has exactly these keys, which are sorted.
func (w *World) hasKeys(topic, want string) {
	w.T.Helper()
	var keys []string
	for _, r := range w.Read(topic) {
		keys = append(keys, string(r.Key))
	}
	if slices.Sort(keys); strings.Join(keys, " ") != want {
		w.T.Errorf("%s has %v, want [%s]", topic, keys, want)
	}
}

func TestSourcesStartAtTheirPosition(t *testing.T) {
	t.Parallel()
	now := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, x := range map[string]struct {
		from topology.Offset
		want string
	}{
		"a time":             {topology.At(now.Add(-2 * time.Hour)), "b c new"},
		"the future":         {topology.At(now.Add(time.Hour)), "new"},
		"before 1970":        {topology.At(time.UnixMilli(-1)), "a b c d new"},
		"a century ago":      {topology.Ago(100 * 365 * 24 * time.Hour), "a b c d new"},
		"no time ago":        {topology.Ago(0), "new"},
		"less than a ms ago": {topology.Ago(60), "new"},
	} {
		t.Run(name, func(t *testing.T) {
			RunAt(t, now, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
				for i, key := range []string{"a", "b", "c"} {
					w.sendKey("words", 0, key, now.Add(time.Duration(i-3)*time.Hour))
				}
				w.sendKey("words", 1, "d", now.Add(-3*time.Hour))
				w.version(copyingFrom(x.from), w.Config("app"), "new=")
				w.hasKeys("texts", x.want)
			})
		})
	}
}

func TestLaterPartitionsAreReadFromTheirBeginning(t *testing.T) {
	t.Parallel()
	for name, from := range map[string][2]topology.Offset{
		"latest":                    {topology.Latest, topology.Latest},
		"ago":                       {topology.Ago(time.Second), topology.Ago(time.Second)},
		"offsets without the count": {topology.Earliest, topology.Latest},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
				c := w.Config("app")
				w.version(copyingFrom(from[0]), c, "a=")
				_, err := w.Admin.UpdatePartitions(w.T.Context(), 4, "words")
				w.OK(err)
				w.sendKey("words", 2, "b", time.Now())
				w.sendKey("words", 3, "c", time.Now())
				w.Wait(time.Minute)
				w.version(copyingFrom(from[1]), c)
				w.hasKeys("texts", "a b c")
			})
		})
	}
}

// A first start may end before every task has committed.
func TestFirstPartitionsKeepTheirStartWhenOthersHaveCommitted(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
		c := w.Config("app")
		w.sendKey("words", 1, "old", time.Now())
		w.version(copyingFrom(topology.Latest), c)
		deleted, err := w.Admin.DeleteOffsets(w.T.Context(), "app", kadm.TopicsSet{"words": {1: {}}})
		w.OK(err)
		w.OK(deleted.Error())
		w.version(copyingFrom(topology.Latest), c, "new=")
		w.hasKeys("texts", "new")
	})
}
