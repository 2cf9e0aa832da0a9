package worker

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/witness"
	"github.com/kolkstreams/kolk/internal/instance/hotkeys"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state/element"
)

// witnessLife is how long a task keeps its witnesses before it looks for new ones. It is shorter
// than notice.Life, so that the notice stays while wrong results continue.
const witnessLife = time.Minute

// orderNotices returns a notice for each node whose reads the order of arrival has changed.
func (t *Task) orderNotices() (all []notice.Notice) {
	switch {
	case len(t.Samples().Witnesses()) == 0:
	case t.witnessedAt.IsZero():
		t.witnessedAt = time.Now()
	case time.Since(t.witnessedAt) >= witnessLife && !t.Failed():
		t.Samples().Renew()
		t.witnessedAt = time.Time{}
	}
	for _, w := range t.Samples().Witnesses() {
		all = append(all, notice.Notice{Kind: notice.Order, Task: t.id(), Store: w.Store.Name, Node: w.Node.Name,
			Subject: "order at " + report.OperatorName(w.Node), Problem: orderProblem(w),
			Remedy: "call b.Ordered() on the topology's Builder, so that records are processed in event-time order; " +
				"if one producer is slower than the others, also set Config.MaxIdle"})
	}
	return all
}

func orderProblem(w engine.OrderWitness) string {
	key, format := w.Name, "a record of %s has found the entry of key %s, whose TTL was over at %s"
	switch {
	case w.Kind == witness.TooNew:
		format = "a record of %s has read the row of key %s only after its change of %s"
	case w.Kind == witness.TooOld:
		format = "a record of %s has read the row of key %s without its change of %s"
	case w.IsTimer:
		key, _, _ = element.Cut(key)
		format = "a record of %s has canceled or moved a timer of key %s, which was due at %s"
	}
	text := func(at int64) string { return time.UnixMilli(at).UTC().Format(time.RFC3339Nano) }
	return fmt.Sprintf(format, text(w.Time), hotkeys.Text(w.Store.DecodeKey, key), text(w.Other))
}
