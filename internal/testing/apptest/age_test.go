//go:build scenarios

package apptest

import (
	"testing"
	"time"
)

// A store that nothing changes for longer than deletes are kept must not be thrown away at the next
// start: the age of its checkpoint is what a restart judges it by.
func TestIdleForLong(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		c.InternalTopics.Config["delete.retention.ms"] = "300000"
		r := w.Start(counting(), c).Ready()
		w.Send("words", "a=", "b=")
		w.Settled("app", "words")
		w.Wait(11 * time.Minute)
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		r = w.Start(counting(), c).Ready()
		for _, task := range r.App.Health().Tasks {
			for _, p := range task.Restores {
				if p.Records > 0 {
					t.Errorf("%d records were read again", p.Records)
				}
			}
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
	})
}
