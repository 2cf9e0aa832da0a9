package worker

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/instance/hotkeys"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state/spelling"
)

// keys watches the keys of a task: which of them most records have, and which have large entries.
type keys struct {
	inputs []hotkeys.Input   // by input
	stores []hotkeys.Store   // by slot
	zones  []keycheck.Zones  // by slot
	warned map[int]time.Time // by slot: when a large entry was last logged
}

const (
	keysShown = 10
	// leastShown is the part of a task's records that a key needs to be shown.
	leastShown = 0.01
	// hotShare is the part of a task's records from which on Health has a notice. A task with such a
	// key has at least twice the records that it would have without the key.
	hotShare = 0.5
	// busy is the number of recent records from which on a task has much to do, and leastRecords the
	// number from which on a share can be told.
	busy, leastRecords = 50_000, 1000
)

// reportKeys adds the keys to a report that has the lag of the task.
func (t *Task) reportKeys(r *report.Task, now time.Time) {
	for i := range t.keys.inputs {
		t.keys.inputs[i].Tick(now)
		r.Records += t.keys.inputs[i].Records()
	}
	isInternal := make(map[string]bool)
	for i := range t.keys.inputs {
		topic := t.topic(i)
		in := t.sub.Inputs[i]
		if in.Sorts != nil { // it has the keys that the producers chose
			topic = in.Sorts.Name
		}
		isInternal[topic] = in.Repartition && in.Sorts == nil
		for _, k := range t.keys.inputs[i].Top(keysShown, t.inputKey(i)) {
			if share := float64(k.Records) / float64(r.Records); share >= leastShown {
				r.HotKeys = append(r.HotKeys, report.HotKey{Topic: topic, Key: k.Key, Share: share})
			}
		}
	}
	slices.SortStableFunc(r.HotKeys, func(a, b report.HotKey) int { return cmp.Compare(b.Share, a.Share) })
	r.HotKeys = r.HotKeys[:min(len(r.HotKeys), keysShown)]
	isLoaded := r.Records >= busy || r.Records >= leastRecords && r.Lag > r.Records
	if isLoaded && len(r.HotKeys) > 0 && r.HotKeys[0].Share >= hotShare && t.worker.env.Cluster.Topics.Tasks(t.sub) > 1 {
		r.HotKey = hotNotice(r.ID, r.HotKeys[0], isInternal[r.HotKeys[0].Topic])
	}
	for slot, d := range t.sub.Stores {
		t.keys.stores[slot].Tick(now)
		limit := int64(0)
		for _, e := range t.largest(slot) {
			r.LargeEntries = append(r.LargeEntries, report.LargeEntry{Store: d.Name, Key: e.Key, Bytes: e.Bytes})
			if limit == 0 { // this is the largest
				if limit = int64(t.worker.env.Cluster.Topics.BatchLimit(t.logTopic(d))); e.Bytes > limit/2 && d.Source == "" {
					r.LargeEntry = t.largeNotice(d, "the entry of key "+spelling.Unquoted(e.Key), e.Bytes, limit)
				}
			}
		}
	}
}

// inputKey returns the function that makes keys of an input readable.
func (t *Task) inputKey(input int) func([]byte) string {
	decode := func(key []byte) (any, error) { return t.Readers().DecodeKey(input, key) }
	return func(key []byte) string { return hotkeys.Text(spelling.KeysOf(t.keySerde(input)), decode, key) }
}

// keySerde returns the serde of the keys of an input, or nil.
func (t *Task) keySerde(input int) any {
	in := t.sub.Inputs[input].Source()
	serdes := in.Node.Serdes
	for _, out := range t.worker.env.Graph.Outputs() { // only its writer describes a repartition topic
		if in.Repartition && out.Topic == in.Topic {
			serdes = out.Node.Serdes
		}
	}
	if serdes == nil || serdes.Key == nil {
		return nil
	}
	return reflect.ValueOf(serdes.Key).Elem().Interface()
}

// hotNotice says that one key makes a task do more work than others. isInternal is set if kolk
// writes the topic.
func hotNotice(task string, k report.HotKey, isInternal bool) notice.Notice {
	key := spelling.Unquoted(k.Key)
	if key == "" || strings.ContainsFunc(key, func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }) {
		key = k.Key // programs print the notices of Health as they are
	}
	n := notice.Notice{
		Kind: notice.HotKey, Task: task, Subject: "task " + task,
		Problem: fmt.Sprintf("%.0f %% of its records have the key %s of topic %s, so it has more to do than other tasks, "+
			"and more instances do not help", 100*k.Share, key, k.Topic),
		Remedy: "if a Count or Reduce reads the topic, give its GroupBy the option topology.HotKeys; " +
			"leave the key out with Filter if nobody needs it",
	}
	if !isInternal {
		n.Remedy = "let the producers give these records different keys, and count or reduce them behind a GroupBy " +
			"with the option topology.HotKeys; do not write the key if nobody needs it"
	}
	return n
}
