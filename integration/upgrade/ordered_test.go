package upgrade

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

// switchOrdered rolls from the release to a build that takes records in order, and goes back. See
// addSales in package program.
func switchOrdered(t *testing.T, old, main string) {
	r := &salesRun{run: newRun(t, kafka.Shared(t).Name(t), everystate.BaseOnly, false)}
	r.args = append(r.args, "-without-base", "-sales")
	dir := t.TempDir()
	r.changePrices()
	first := r.start(old, t.TempDir())
	r.Settle()
	r.sell()
	r.Settle()
	in := r.launch(main, dir, "-ordered")
	r.watch(in)
	r.awaitMembers(2)
	r.sell()
	first.stop()
	r.sell()
	r.Settle()
	in.stop()

	drain := func(binary string, args ...string) {
		r.sell()
		in := r.start(binary, dir, append(args, static)...)
		r.Settle()
		in.stop()
		in.keptLocalStores()
	}
	for range 5 { // unordered, all these sales would get the last price
		r.sell()
		r.changePrices()
	}
	drain(main, "-ordered")
	drain(old)
	r.Ignores = func(result *kgo.Record) bool { return len(result.Headers) > 0 } // so it counts as missing
	slices.Sort(r.want)
	if diff := cmp.Diff(r.want, r.OutputWith()); diff != "" {
		t.Errorf("the output differs (-want +got):\n%s", diff)
	}
}

// salesRun sends records for an article in each partition, and notes their results.
type salesRun struct {
	*run
	seconds, price, sales int
	want                  []string
}

func (r *salesRun) record(topic, key, value string) *kgo.Record {
	r.seconds++
	return &kgo.Record{Topic: r.App + "." + topic, Key: []byte(key), Value: []byte(value),
		Timestamp: epoch.Add(time.Duration(r.seconds) * time.Second)}
}

func (r *salesRun) changePrices() {
	var records []*kgo.Record
	r.price++
	for _, article := range keysWith("article") {
		records = append(records, r.record("prices", article, fmt.Sprint(r.price)))
	}
	r.Produce(records)
}

func (r *salesRun) sell() {
	var records []*kgo.Record
	for _, till := range keysWith("till") {
		r.sales++
		for _, article := range keysWith("article") {
			records = append(records, r.record("events", till, article))
			r.want = append(r.want, fmt.Sprint(article, " price ", r.price), fmt.Sprint(article, " count ", r.sales))
		}
	}
	r.Produce(records)
}
