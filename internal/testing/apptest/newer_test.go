//go:build scenarios

package apptest

import (
	"encoding/base64"
	"errors"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestOffsetsOfANewerKolkAreRefused(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		w.version(counting(), c, "a=x")
		var known string
		w.rewriteMetadata("words", func(old string) string {
			known = old
			return base64.StdEncoding.EncodeToString([]byte("\x02" + strings.Repeat("\x00", 12) + "\x6cmore"))
		})
		for _, c.AllowMovedOffsets = range []bool{true, false} {
			err := w.Start(counting(), c).Failed()
			if !errors.Is(err, kolk.ErrIncompatible) || errors.Is(err, kolk.ErrMovedOffsets) ||
				!strings.Contains(err.Error(), "words/0 was written by a newer kolk") {
				t.Errorf("AllowMovedOffsets %v: %v", c.AllowMovedOffsets, err)
			}
		}
		// A release that can read the offset finds the state untouched.
		w.rewriteMetadata("words", func(string) string { return known })
		w.version(counting(), c, "a=x")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 2})
	})
}

func TestRecordsOfANewerKolkAreNotSkipped(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"registration", "response"} {
		Run(t, map[string]int32{"words": 1, "table": 1, "texts": 1}, func(w *World) {
			b := topology.NewUnordered()
			right := b.Table("right", topology.NewTopic("table", serde.String(), serde.String()), store.FiniteKeys(9))
			b.Table("left", words, store.FiniteKeys(9)).JoinForeign("fk", right,
				func(_, v string) (string, bool) { return v, true }, func(l, r string) string { return l + r }).To(texts)
			c := w.Config("app")
			c.OnDecodeError, c.OnProcessError = topology.Skip, topology.Skip
			r := w.Start(b, c).Ready()
			w.Send("app-fk-subscription-"+topic+"-topic", "k=\x82\x00more")
			if err := r.Failed(); !strings.Contains(err.Error(), "written by a newer kolk") {
				w.T.Errorf("%s: %v", topic, err)
			}
		})
	}
}
