//go:build scenarios

package worker

import "testing"

func TestOnlyTheInterruptOfTheFinishedCommitIsWithdrawn(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*Worker)
		want      bool
	}{
		"nothing happens":        {func(*Worker) {}, false},
		"the worker is woken":    {(*Worker).wake, true},
		"the next commit is due": {func(w *Worker) { w.commitDueAt.Store(1) }, true},
	} {
		var w Worker
		w.interrupt.Store(true)
		c.meanwhile(&w)
		w.withdrawCommitInterrupt()
		if got := w.interrupt.Load(); got != c.want {
			t.Errorf("%s: the interrupt is %v, want %v", name, got, c.want)
		}
	}
}
