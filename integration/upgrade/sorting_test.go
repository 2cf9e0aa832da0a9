package upgrade

import (
	"bytes"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

// Two instances roll from the latest release to a build that sorts, and back by the documented steps,
// under traffic that is out of order: see tapes in package program.
func TestUpgradeToSorting(t *testing.T) {
	if *record || !*all {
		return
	}
	latest, main := buildRelease(t), buildMain(t)
	for _, builder := range []string{"New", "Ordered", "NewStrict"} {
		t.Run(builder, func(t *testing.T) {
			t.Parallel()
			r := newTapesRun(t, builder)
			stopProducers := r.produce()
			r.roll(latest)
			r.awaitEvents()
			r.roll(main)
			sortedFrom := time.Now()
			r.awaitEvents()

			r.stopAll()
			r.expectRefusal(latest)
			r.expectRefusal(latest, "-allow-moved")
			r.roll(main)
			r.awaitEvents()

			stopProducers()
			sortedUntil := time.Now()
			r.await("plan of the release to accept the offsets", func() bool { return r.accepts(latest) })
			r.roll(latest)
			stopProducers = r.produce()
			r.awaitEvents()

			r.roll(main) // the sorting topic is still there
			r.awaitEvents()
			stopProducers()
			r.Settle()
			r.stopAll()
			r.compareTapes(sortedFrom, sortedUntil)
			r.compareKept(sortedFrom, sortedUntil)
		})
	}
}

const tapesDelay = 2 * time.Second

type tapesRun struct {
	*run
	dirs    [2]string
	running [2]*instance

	mu     sync.Mutex
	events []timedEvent // each is sent to every key of both inputs
}

type timedEvent struct{ at, sent, acknowledged time.Time }

func newTapesRun(t *testing.T, builder string) *tapesRun {
	r := &tapesRun{run: newRunWithin(15*time.Minute, t, kafka.Shared(t).Name(t), everystate.ExtensionOnly, false),
		dirs: [2]string{t.TempDir(), t.TempDir()}}
	r.parts = []string{"--without-base", "--tapes", builder}
	if builder == "Ordered" {
		r.args = append(r.args, fmt.Sprint("-idle=", tapesDelay))
	}
	return r
}

// produce sends events until stop is called. Every other one is dated before the last few. Each is
// also sent without a key.
func (r *tapesRun) produce() (stop func()) {
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Shared(r.t).Seeds()...), kgo.ProducerLinger(0))
	must(r.t, err)
	stopped := make(chan struct{})
	var producer sync.WaitGroup
	producer.Go(func() {
		for i := int64(0); ; i++ {
			select {
			case <-stopped:
				return
			case <-time.After(150 * time.Millisecond):
			}
			// The last bit keeps the times of the two producers apart.
			e := timedEvent{sent: time.Now()}
			e.at = time.UnixMilli((e.sent.UnixMilli()-i%2*800)&^1 | i%2)
			var records []*kgo.Record
			for _, key := range keysWith("k") {
				for _, topic := range []string{".bids", ".claims"} {
					records = append(records,
						&kgo.Record{Topic: r.App + topic, Key: []byte(key), Value: fmt.Append(nil, e.at.UnixMilli())})
				}
			}
			records = append(records, &kgo.Record{Topic: r.App + ".claims", Value: fmt.Append(nil, e.at.UnixMilli())})
			if err := client.ProduceSync(r.ctx, records...).FirstErr(); err != nil {
				r.fail(err)
				return
			}
			e.acknowledged = time.Now()
			r.mu.Lock()
			r.events = append(r.events, e)
			r.mu.Unlock()
		}
	})
	stop = sync.OnceFunc(func() {
		close(stopped)
		producer.Wait()
		client.Close()
	})
	r.t.Cleanup(stop)
	return stop
}

func (r *tapesRun) sent() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.events)
}

// awaitEvents waits until twenty more events are sent and have their results.
func (r *tapesRun) awaitEvents() {
	n := r.sent() + 20
	r.await("further results", func() bool {
		tapes, _ := r.results()
		for _, input := range []string{"bids/", "claims/"} {
			if slices.ContainsFunc(keysWith("k"), func(key string) bool { return len(tapes[input+key]) < n }) {
				return false
			}
		}
		return true
	})
}

// roll replaces one instance after the other, each in its state directory.
func (r *tapesRun) roll(binary string) {
	for i := range r.running {
		r.stop(i)
		r.running[i] = r.launch(binary, r.dirs[i])
		r.watch(r.running[i])
		if r.running[1-i] != nil {
			r.awaitMembers(2)
		} else {
			r.awaitEvents() // the release wipes the empty stores of a task that moves before its first commit
		}
	}
}

// stop ends an instance, if it runs. It must have kept its stores, and have found them complete.
func (r *tapesRun) stop(i int) {
	in := r.running[i]
	if in == nil {
		return
	}
	in.stop()
	in.keptLocalStores()
	if in.said("lacks the records") {
		r.t.Error("some state is said to be incomplete")
	}
	r.running[i] = nil
}

func (r *tapesRun) stopAll() {
	for i := range r.running {
		r.stop(i)
	}
}

const newerKolk = "written by a newer kolk"

func (r *tapesRun) expectRefusal(binary string, args ...string) {
	in := r.launch(binary, r.dirs[0], args...)
	r.await("the release to refuse the offsets or to run", func() bool {
		return in.said(newerKolk) || in.said("running tasks:")
	})
	if !in.said(newerKolk) || in.process.Err() == nil {
		r.t.Fatalf("the release has started with %q while records wait", args)
	}
}

// accepts reports whether plan of a build finds no reason to refuse a start.
func (r *tapesRun) accepts(binary string) bool {
	out, err := exec.CommandContext(r.ctx, binary, r.commandLine(r.App, r.t.TempDir(), "plan")...).CombinedOutput()
	if err != nil && !bytes.Contains(out, []byte(newerKolk)) {
		r.t.Fatalf("plan: %v\n%s", err, out)
	}
	return err == nil
}

// results returns the longest tape of each input and key, and the values of all results by key.
func (r *tapesRun) results() (tapes map[string][]int64, lines map[string][]string) {
	tapes, lines = make(map[string][]int64), make(map[string][]string)
	for _, line := range r.OutputWith() {
		key, value, _ := strings.Cut(line, " ")
		lines[key] = append(lines[key], value)
		if times := strings.Fields(value); len(times) > len(tapes[key]) {
			tapes[key] = nil
			for _, text := range times {
				ms, err := strconv.ParseInt(text, 10, 64)
				must(r.t, err)
				tapes[key] = append(tapes[key], ms)
			}
		}
	}
	return tapes, lines
}

// compareTapes checks that each event has counted once. Those that were sent between two times must
// be in order, unless a busy machine has kept them from Kafka for longer than the delay.
func (r *tapesRun) compareTapes(sortedFrom, sortedUntil time.Time) {
	var all, sorted []int64
	var counts []string
	inWindow := make(map[int64]int)
	for _, e := range r.events {
		all = append(all, e.at.UnixMilli())
		if e.sent.After(sortedFrom) && e.sent.Before(sortedUntil) && e.acknowledged.Sub(e.at) < tapesDelay {
			sorted = append(sorted, e.at.UnixMilli())
		}
		start := e.at.Unix() / 10 * 10
		inWindow[start]++
		counts = append(counts, fmt.Sprint(start, " ", inWindow[start]))
	}
	if slices.IsSorted(sorted) {
		r.t.Error("no event was out of order")
	}
	slices.Sort(all)
	slices.Sort(sorted)
	slices.Sort(counts)
	r.t.Logf("%d events for each key, %d of them while only main ran", len(all), len(sorted))
	tapes, lines := r.results()
	for _, input := range []string{"bids", "claims"} {
		for _, key := range keysWith("k") {
			name := input + "/" + key
			if diff := cmp.Diff(all, slices.Sorted(slices.Values(tapes[name]))); diff != "" || len(lines[name]) != len(all) {
				r.t.Errorf("%s has %d results for %d events (-sent +got):\n%s", name, len(lines[name]), len(all), diff)
			}
			got := slices.DeleteFunc(tapes[name], func(at int64) bool { return !slices.Contains(sorted, at) })
			if diff := cmp.Diff(sorted, got); diff != "" {
				r.t.Errorf("%s is out of order (-sorted +got):\n%s", name, diff)
			}
			if diff := cmp.Diff(counts, lines[input+"-counts/"+key]); diff != "" {
				r.t.Errorf("%s has other counts in its windows (-batch +got):\n%s", name, diff)
			}
		}
	}
}

// compareKept checks the events without a key. The latest release keeps none of them. Main must have
// kept those that were sent between two times, and none twice for one operator.
func (r *tapesRun) compareKept(mainFrom, mainUntil time.Time) {
	isKept, isKeptAt := make(map[string]bool), make(map[[2]string]bool)
	for _, x := range r.Records(r.App + "-dropped-topic") {
		i := slices.IndexFunc(x.Headers, func(h kgo.RecordHeader) bool { return h.Key == "kolk.node" })
		id := [2]string{string(x.Value), string(x.Headers[i].Value)}
		if x.Key != nil || isKeptAt[id] {
			r.t.Errorf("the event %s with the key %q was kept at %s without need", id[0], x.Key, id[1])
		}
		isKept[id[0]], isKeptAt[id] = true, true
	}
	for _, e := range r.events {
		if e.sent.After(mainFrom) && e.sent.Before(mainUntil) && !isKept[fmt.Sprint(e.at.UnixMilli())] {
			r.t.Errorf("the event %d without a key was not kept", e.at.UnixMilli())
		}
	}
}
