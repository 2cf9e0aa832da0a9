//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The client alone would repeat EndTxn until it is answered, and hide why it is not.
func TestEndTxnIsCutForMinutes(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		var isOver atomic.Bool
		w.Fake.ControlKey(int16(kmsg.EndTxn), func(kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			if isOver.Load() {
				return nil, nil, false
			}
			return nil, errors.New("cut"), true
		})
		c := w.Config("app")
		r := w.Start(counting(), c).Ready()
		w.Send("words", "a=")
		w.Wait(7 * time.Minute)
		notices := fmt.Sprint(r.App.Health().Notices)
		if !strings.Contains(notices, "ending the transaction") || !strings.Contains(notices, "EOF") {
			t.Errorf("the notices lack the error: %s", notices)
		}
		began := time.Now()
		if err, took := r.Stop(), time.Since(began); err != nil || took > 11*time.Second {
			t.Errorf("the stop took %v, and Run returned %v", took, err)
		}
		isOver.Store(true)
		w.Start(counting(), c).Ready()
		w.Settled("app", "words")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1})
	})
}
