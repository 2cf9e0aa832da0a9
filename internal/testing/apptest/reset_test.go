//go:build scenarios

package apptest

import (
	"testing"
)

// A reset by hand, with Kafka's own tools.
func TestApplicationCountsAnewAfterReset(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 3, "totals": 2}, func(w *World) {
		c := w.Config("app")
		w.version(countingValues(), c, "1=a", "2=b", "3=a")

		if _, err := w.Admin.DeleteGroup(w.T.Context(), "app"); err != nil {
			t.Fatal(err)
		}
		top, err := countingValues().Build()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Admin.DeleteTopics(w.T.Context(), top.Topics("app").Internal...); err != nil {
			t.Fatal(err)
		}
		c.StateDir = w.T.TempDir()

		w.version(countingValues(), c, "4=a")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "b": 1})
		if n := len(w.Read("totals")); n < 4 {
			t.Errorf("%d results; after the reset all words count again", n)
		}
	})
}
