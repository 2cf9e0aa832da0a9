package worker

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/instance/hotkeys"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/spelling"
)

// warnEvery is the time between two log lines about the large entries of a store.
const warnEvery = 10 * time.Minute

// largest returns the largest entries that were lately written to a store, the largest first.
func (t *Task) largest(slot int) []hotkeys.Entry {
	d := t.sub.Stores[slot]
	return t.keys.stores[slot].Top(func(name []byte) string {
		return hotkeys.Text(spelling.KeysOf(d.Layout.Key), d.DecodeKey, d.RecordKey(name))
	})
}

// warnOfLarge logs an entry that nears the limit of its changelog. It does so before the entry is
// sent, because the next report may come too late. Only Health has the key.
func (t *Task) warnOfLarge(slot int, topic string, size int64) {
	limit := int64(t.worker.env.Cluster.Topics.BatchLimit(topic))
	if size <= limit/2 || time.Since(t.keys.warned[slot]) < warnEvery {
		return
	}
	if t.keys.warned == nil {
		t.keys.warned = make(map[int]time.Time)
	}
	t.keys.warned[slot] = time.Now()
	n := t.largeNotice(t.sub.Stores[slot], "an entry, whose key `state top` shows,", size, limit)
	t.worker.env.Log.Warn("notice", "kind", string(n.Kind), "subject", n.Subject, "problem", n.Problem,
		"remedy", n.Remedy)
}

// largeNotice says that an entry will soon be too large for its changelog.
func (t *Task) largeNotice(d *state.Decl, entry string, size, limit int64) notice.Notice {
	return notice.Notice{
		Kind: notice.LargeEntry, Task: t.id(), Store: d.Name,
		Subject: fmt.Sprintf("store %s of task %s", d.Name, t.id()),
		Problem: fmt.Sprintf("%s has %d bytes; its changelog takes records of up to %d bytes, "+
			"and Run ends when a compressed entry is larger", entry, size, limit),
		Remedy: t.largeRemedy(d, max(size, limit)),
	}
}

// tooLarge explains why the changelog of a store has refused a record.
func (t *Task) tooLarge(slot int, e *exactlyonce.ProduceError) error {
	const header = 2 // engine.LogHeaders
	d, entry := t.sub.Stores[slot], "an entry"
	for _, large := range t.largest(slot) {
		rest := int64(e.RecordSize) - large.Bytes - t.positions.headerSize()
		if rest == 0 || rest == header && d.Format != 0 {
			entry = "the entry of key " + large.Key
			break
		}
	}
	return fmt.Errorf("%s is too large for the changelog of store %s: %w; nothing is lost: %s%s", entry, d.Name, e,
		t.largeRemedy(d, int64(e.RecordSize)), t.Worker().sink.otherLimits(e.Topic))
}

// largeRemedy returns what to do about an entry that outgrows a size. Clients read the limit of a
// topic when they start.
func (t *Task) largeRemedy(d *state.Decl, size int64) string {
	const less = "keep less in one entry, such as a sum and not a list, or a row for each element with " +
		"store.NewMap or store.NewList"
	if size >= state.MaxValue-1<<10 {
		return less
	}
	return fmt.Sprintf("set max.message.bytes=%d for topic %s, and start the instances again; if the entry keeps "+
		"growing, %s", min(2*size, state.MaxValue), t.logTopic(d), less)
}
