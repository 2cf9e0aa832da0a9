package upgrade

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

// Main stores a table behind a filter, and the latest release does not: see publicRows in package
// program. Two instances roll to main, back, and to main again.
func TestUpgradeToDeletesOfAFilteredTable(t *testing.T) {
	if *record || !*all {
		return
	}
	t.Parallel()
	latest, main := buildRelease(t), buildMain(t)
	r := &deletesRun{want: make(map[string][]string), tapesRun: &tapesRun{dirs: [2]string{t.TempDir(), t.TempDir()},
		run: newRunWithin(15*time.Minute, t, kafka.Shared(t).Name(t), everystate.ExtensionOnly, false)}}
	r.parts = []string{"--public-rows"}

	r.rollWithRows(latest, "old")
	r.rollWithRows(main, "rolling")
	r.addAndDelete("new")
	r.rollWithRows(latest, "back")

	r.terminateAll()
	changes := len(r.Records(r.App + "-public-changelog"))
	refused := r.launch(main, r.dirs[0])
	r.await("main to refuse the store or to run", func() bool {
		return refused.said("AllowMovedOffsets") || refused.said("running tasks:")
	})
	if refused.said("running tasks:") || refused.process.Err() == nil {
		t.Fatal("main has started with a store that lacks the rows of the rollback")
	}
	if now := len(r.Records(r.App + "-public-changelog")); now != changes || changes == 0 {
		t.Errorf("the changelog has %d records after the refusal, and had %d", now, changes)
	}

	r.rollWithRows(main, "again", "-allow-moved")
	r.addAndDelete("newest")
	r.terminateAll()
	got := make(map[string][]string)
	for _, x := range r.Records(r.App + ".out") {
		got[string(x.Key)] = append(got[string(x.Key)], string(x.Value))
	}
	if diff := cmp.Diff(r.want, got); diff != "" {
		t.Errorf("the output differs (-want +got):\n%s", diff)
	}
}

type deletesRun struct {
	*tapesRun
	want map[string][]string // the values of each key in the output
}

// rollWithRows replaces one instance after the other, and adds rows after each.
func (r *deletesRun) rollWithRows(binary, prefix string, args ...string) {
	for i := range r.running {
		r.terminate(i)
		r.running[i] = r.launch(binary, r.dirs[i], args...)
		r.watch(r.running[i])
		if r.running[1-i] != nil {
			r.awaitMembers(2)
		}
		r.write(prefix+strings.Repeat("+", i), []byte("public"), true)
	}
}

// addAndDelete expects tombstones for the rows that pass the filter, and for no others.
func (r *deletesRun) addAndDelete(prefix string) {
	r.write(prefix, []byte("public"), true)
	r.write(prefix+"-secret", []byte("secret"), false)
	r.write(prefix, nil, true)
	r.write(prefix+"-secret", nil, false)
}

// write sends a value to a key in each partition, and waits until it is processed.
func (r *deletesRun) write(prefix string, value []byte, isInOutput bool) {
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Shared(r.t).Seeds()...))
	must(r.t, err)
	defer client.Close()
	var records []*kgo.Record
	for _, key := range keysWith(prefix) {
		records = append(records, &kgo.Record{Topic: r.App + ".bids", Key: []byte(key), Value: value})
		if isInOutput {
			r.want[key] = append(r.want[key], string(value))
		}
	}
	must(r.t, client.ProduceSync(r.ctx, records...).FirstErr())
	r.Settle()
}

// terminate ends an instance, if it runs. The new store may have a notice.
func (r *deletesRun) terminate(i int) {
	if r.running[i] != nil {
		r.running[i].terminate()
		r.running[i] = nil
	}
}

func (r *deletesRun) terminateAll() {
	for i := range r.running {
		r.terminate(i)
	}
}
