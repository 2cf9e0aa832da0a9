package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

// Tasks move between the last release and main while they hold results back: see addHolds in package
// program. The expected results follow from the input alone.
func TestDeployWithHolds(t *testing.T) {
	if *record {
		return
	}
	latest, main := buildRelease(t), buildMain(t)
	try := func(name string, inShortForm bool, body func(h *holdsRun)) {
		if *all || inShortForm {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				h := newHoldsRun(t)
				body(h)
				h.compare()
			})
		}
	}
	try("release_alone", false, func(h *holdsRun) { h.deployAndRollBack(latest, latest) })
	try("deploy_and_rollback", false, func(h *holdsRun) { h.deployAndRollBack(latest, main) })
	try("rollback_and_deploy", false, func(h *holdsRun) { h.deployAndRollBack(main, latest) })
	try("grouped_table_with_a_TTL", false, func(h *holdsRun) {
		h.args, h.hasLots = append(h.args, "-lots"), true
		h.deployAndRollBack(latest, main)
	})
	try("due_window_beside_the_release", false, func(h *holdsRun) { h.handOverDueWindow(latest, main) })
	try("due_window_if_main_leads", true, func(h *holdsRun) { h.handOverDueWindow(main, latest) })
	try("kill_during_calls", false, func(h *holdsRun) { h.replaceDuringCalls(latest, main) })
}

type holdsRun struct {
	*run
	gates  string
	keys   []string          // one for each partition
	counts map[string]int    // of the windows, by the beginning of their result
	lots   map[string]string // the rows of the table

	hasLots bool
}

// lastSecond is the time of the records that close all windows.
const lastSecond = 1000

var epoch = time.Unix(1_700_000_000, 0)

func newHoldsRun(t *testing.T) *holdsRun {
	h := &holdsRun{run: newRun(t, kafka.Shared(t).Name(t), everystate.ExtensionOnly, false), gates: t.TempDir(),
		keys: keysWith("k"), counts: make(map[string]int), lots: make(map[string]string)}
	h.args = append(h.args, "-extended=false", "-gates", h.gates)
	return h
}

// keysWith returns a key for each partition.
func keysWith(prefix string) []string {
	keys, partitioner := make([]string, everystate.Partitions), kgo.StickyKeyPartitioner(nil).ForTopic("")
	for i := 0; slices.Contains(keys, ""); i++ {
		key := fmt.Sprint(prefix, i)
		keys[partitioner.Partition(&kgo.Record{Key: []byte(key)}, len(keys))] = key
	}
	return keys
}

// send produces a record for each topic and key.
func (h *holdsRun) send(topics string, keys []string, value string, second int) {
	var records []*kgo.Record
	for topic := range strings.FieldsSeq(topics) {
		for _, key := range keys {
			r := &kgo.Record{Topic: h.App + "." + topic, Key: []byte(key),
				Timestamp: epoch.Add(time.Duration(second) * time.Second)}
			if records = append(records, r); value != "" {
				r.Value = []byte(value)
			}
		}
	}
	h.Produce(records)
}

func (h *holdsRun) expect(kind, key string, second int) {
	if second < lastSecond {
		h.counts[fmt.Sprint(kind, " ", key, " ", second/10*10)]++
	}
}

// call sends records that cause calls.
func (h *holdsRun) call(keys []string, value string, second int) {
	h.send("bids claims", keys, value, second)
	for _, key := range keys {
		h.expect("bids", "all", second)
		h.expect("claims", "all", second)
		h.expect("back", key, second)
	}
}

// changeLots moves each row to another group, or deletes it, if the run has the table.
func (h *holdsRun) changeLots(round, second int) {
	for i := 0; i < 8 && h.hasLots; i++ {
		row, group := fmt.Sprint("lot", i), fmt.Sprint("g", (i+round)%3)
		if (i+round)%4 == 0 {
			group = ""
		}
		h.lots[row] = group
		h.send("lots", []string{row}, group, second)
	}
}

// until waits until the committed metadata of some partition of a topic meets a condition.
func (h *holdsRun) until(topic, what string, holds func(m *meta.Meta) bool) (found meta.Meta) {
	h.t.Helper()
	h.await("a commit in which "+topic+" "+what, func() bool {
		for _, o := range h.Committed()[h.App+topic] {
			if found = everystate.MetaOf(o); holds(&found) {
				return true
			}
		}
		return false
	})
	return found
}

func milli(second int) int64 { return epoch.UnixMilli() + int64(second)*1000 }

// hold begins a round of 100 s with a call of the first partition that does not end. The other
// partitions go on.
func (h *holdsRun) hold(round int) {
	h.t.Helper()
	first := 100*round + 5
	h.call(h.keys[:1], fmt.Sprint("slow", round), first)
	for _, topic := range []string{".bids", ".claims"} {
		h.until(topic, "has the call", func(m *meta.Meta) bool { return m.HasCalls() && m.PartitionTime == milli(first) })
	}
	h.call(h.keys, "quick", first+1)
	h.changeLots(round, first)
	h.goOn(round, 30)
}

// goOn sends later records. The first window of the round must stay open.
func (h *holdsRun) goOn(round, after int) {
	h.t.Helper()
	second := 100*round + after
	h.call(h.keys, "quick", second)
	for _, topic := range []string{"-bids-all-repartition", "-claims-all-repartition"} {
		m := h.until(topic, "has later records", func(m *meta.Meta) bool { return m.PartitionTime == milli(second) })
		if m.StreamTime() >= milli(100*round+10) {
			h.t.Errorf("%s is at %d s while a call of %d s is under way", topic, m.StreamTime()/1000%10000, 100*round+5)
		}
	}
}

func (h *holdsRun) release(round int) {
	must(h.t, os.WriteFile(filepath.Join(h.gates, fmt.Sprint("slow", round)), nil, 0o644))
}

// deployAndRollBack replaces a build by another, and that by the first. Each time, calls are under
// way, and hold windows back.
func (h *holdsRun) deployAndRollBack(from, to string) {
	first := h.start(from, h.t.TempDir())
	h.hold(0)
	second := h.start(to, h.t.TempDir())
	h.goOn(0, 40)
	h.release(0) // while both run
	h.hold(1)
	first.stop()
	h.goOn(1, 40)
	h.release(1)
	h.OutputWith("bids all 130 ", "claims all 130 ", "back "+h.keys[0]+" 130 ")
	h.hold(2)
	third := h.start(from, h.t.TempDir())
	h.goOn(2, 40)
	second.stop()
	h.goOn(2, 50)
	h.goOn(2, 60)
	h.release(2)
	h.changeLots(3, 300)
	h.call(h.keys, "quick", lastSecond)
	h.finish(third)
}

// replaceDuringCalls kills a release whose calls hold windows back, and starts main in its place.
func (h *holdsRun) replaceDuringCalls(old, main string) {
	dir := h.t.TempDir()
	in := h.start(old, dir, static)
	h.hold(0)
	in.kill()
	in = h.start(main, dir, static)
	h.goOn(0, 40)
	h.release(0)
	h.call(h.keys, "quick", lastSecond)
	h.finish(in)
}

// order sends an order to each partition, and its payment if it has one.
func (h *holdsRun) order(second int, isPaid bool) {
	topics, keys := "orders feed-1", h.keys
	if !isPaid {
		topics, keys = "orders", keysWith("unpaid")
	}
	h.send(topics, keys, "order", second)
	for _, key := range keys {
		h.expect("orders", key, second)
	}
	h.Settle()
}

// waitingOrders leaves the window of an order that still waits for its payment due by a later order.
// A limit keeps this window open.
func (h *holdsRun) waitingOrders() {
	h.order(1, true)
	h.order(8, false)
	h.order(35, true)
}

// handOverDueWindow lets two builds share the group while a limit holds a due window back. Then the
// leader stops, and the other must send the window whole.
func (h *holdsRun) handOverDueWindow(leader, other string) {
	first, second := h.start(leader, h.t.TempDir()), h.start(other, h.t.TempDir())
	h.waitingOrders()
	first.stop()
	h.order(lastSecond, true)
	h.finish(second)
}

// want returns the results of a batch.
func (h *holdsRun) want() (lines []string) {
	for window, n := range h.counts {
		lines = append(lines, fmt.Sprint(window, " ", n))
	}
	groups := make(map[string]int)
	for _, group := range h.lots {
		groups[group]++
	}
	delete(groups, "")
	for group, n := range groups {
		lines = append(lines, fmt.Sprint("last-lots ", group, " ", n))
	}
	slices.Sort(lines)
	return lines
}

// finish waits for the last window of each kind and key, and stops the instance.
func (h *holdsRun) finish(in *instance) {
	h.t.Helper()
	h.Settle()
	last := make(map[string]int)
	for window := range h.counts {
		var kind, key string
		var start int
		_, err := fmt.Sscan(window, &kind, &key, &start)
		must(h.t, err)
		last[kind+" "+key] = max(last[kind+" "+key], start)
	}
	for series, start := range last {
		h.OutputWith(fmt.Sprint(series, " ", start, " "))
	}
	in.stop()
}

func (h *holdsRun) compare() {
	if diff := cmp.Diff(h.want(), h.OutputWith()); diff != "" {
		h.t.Errorf("the output differs (-batch +got):\n%s", diff)
	}
}
