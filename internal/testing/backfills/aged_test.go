//go:build scenarios

package backfills

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const accepting = " --allow-missing-history"

// expire removes the first records of the partitions of usage, as retention does.
func (w *world) expire(counts ...int64) { w.expireIn("usage", counts...) }

// expireIn is expire for any topic.
func (w *world) expireIn(topic string, counts ...int64) {
	var at kadm.Offsets
	for partition, n := range counts {
		at.AddOffset(topic, int32(partition), n, -1)
	}
	_, err := w.Admin.DeleteRecords(w.T.Context(), at)
	w.OK(err)
}

// expireFirst removes the first record of usage, if only one partition has any.
func (w *world) expireFirst() {
	first := make([]int64, 2)
	first[w.Read("usage")[0].Partition] = 1
	w.expire(first...)
}

// sendAt sends records that are some minutes after w.now, and have that number as their value.
func (w *world) sendAt(key string, minutes ...int) {
	for _, minute := range minutes {
		w.SendAtOnce(&kgo.Record{Topic: "usage", Key: []byte(key), Value: fmt.Append(nil, minute),
			Timestamp: w.now.Add(time.Duration(minute) * time.Minute)})
	}
	w.Wait(20 * time.Second)
}

func (w *world) configure(topic, name, value string) {
	_, err := w.Admin.AlterTopicConfigs(w.T.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	w.OK(err)
}

// recentBug runs the build with the bug for two hours of event time, and then the right one.
func (w *world) recentBug() {
	w.deploy(true)
	w.traffic(24)
	w.deploy(false)
	w.traffic(3)
}

func invoices(b build) {
	b.priced().GroupByKey().Windowed(hourly).Reduce("hours", sum).Final().To(windowed[int64](b, ".finals"))
}

func TestRepairKeepsTheWindowsThatRetentionHasCut(t *testing.T) {
	for _, flag := range []string{"", accepting} {
		inWorld(t, "flag="+flag, metering, func(w *world) {
			w.begin(false)
			w.traffic(120)
			w.recentBug()
			w.expire(4, 9)
			const line = "hours periods --send-past app.finals"
			w.exits(0, "backfill "+line+flag, "Kept: windows of hours that begin before", "Kept: results in app.finals",
				"or has with another value",
				"reconcile --store hours --store periods --store top --topic app.finals --topic app.table --show 0")
			w.exits(verbs.CannotTell, "reconcile --store hours --store periods --store top --topic app.finals "+
				"--topic app.table --show 0", "order of records that is not promised", "124 248")
			w.exits(0, execute+line+flag, "Results in app.finals that were kept", "Rows of periods that were kept")
			w.equalsTwin(".finals", ".table", "-periods-changelog", "-top-changelog")
			w.continuesLikeTwin()
		})
	}
}

func TestDisorderAtTheCutKeepsMoreWindows(t *testing.T) {
	// Each case lists the event times in minutes. Retention removes the first record.
	for name, minutes := range map[string][]int{
		"within the grace": {65, 58, 70, 300, 420},
		"late":             {190, 20, 200, 420, 540},
	} {
		inWorld(t, name, invoices, func(w *world) {
			w.now = w.now.Truncate(time.Hour)
			w.begin(false)
			w.sendAt("c1", minutes...)
			w.expireFirst()
			defer w.keeps("app.finals")()
			w.exits(0, execute+"hours --send-past app.finals", "Results in app.finals that were kept")
		})
	}
}

func TestRemovedRecordOfTheFutureBlocksNoRepair(t *testing.T) {
	inWorld(t, "MaxAhead", invoices, func(w *world) {
		twin := w.Config("ref")
		twin.MaxAhead, w.maxAhead = time.Minute, time.Minute
		w.Start(w.builder("ref", false), twin).Ready()
		w.deploy(false)
		w.SendAtOnce(&kgo.Record{Topic: "usage", Key: []byte("c1"), Value: []byte("1"), Timestamp: time.Now().Add(time.Hour)})
		w.Wait(time.Second)
		w.traffic(60)
		w.recentBug()
		w.expire(4, 9)
		w.exits(0, execute+"hours --send-past app.finals")
		w.equalsTwin(".finals")
	})
}

func TestNewStoreSendsNoCutWindow(t *testing.T) {
	for _, name := range []string{"distinct", "windows", "windows of finals", "slices", "sessions"} {
		inWorld(t, name, added(operators[name]), func(w *world) {
			w.history()
			w.expire(4, 9)
			w.exits(0, execute+"s --send-past app.finals"+accepting, "get partial values in s")
			got, want := w.rows("app.finals"), w.rows("ref.finals")
			maps.DeleteFunc(want, func(key, _ string) bool { return got[key] == "" })
			if len(got) == 0 || !maps.Equal(got, want) {
				w.T.Errorf("final results:\n got %q\nwant %q", got, want)
			}
			w.continuesLikeTwin()
		})
	}
}

func TestTotalOfCutWindowsNeedsTheFlag(t *testing.T) {
	inWorld(t, "total", func(b build) {
		finals := b.priced().GroupByKey().Windowed(hourly).Reduce("hours", sum).Final()
		finals.To(windowed[int64](b, ".finals"))
		finals.Map(func(_ window.Key[string], n int64) (string, int64) { return "all", n }).GroupByKey().Reduce("s", few, sum)
	}, func(w *world) {
		w.begin(false)
		w.traffic(60)
		w.expire(4, 9)
		defer w.keeps("app.finals")()
		w.exits(verbs.Negative, "backfill hours", "retention has removed records of usage")
		w.exits(0, execute+"hours --send-past app.finals"+accepting, "overwritten with wrong ones in: s.", "s 0 1 0 0")
	})
}

func TestRepairKeepsTheWindowsOfCompactedRows(t *testing.T) {
	const why = "compaction may have removed records of customers"
	for _, c := range []struct {
		isLeft        bool
		flag, warning string
		hasLag        bool
	}{
		{false, "", "Not checked yet: ", false},
		{false, "", "Not checked yet: ", true},
		{false, accepting, "Accepted if --execute finds it: ", false},
		{true, accepting, "Accepted if --execute finds it: ", false},
	} {
		inWorld(t, fmt.Sprint(c.isLeft, c.flag, c.hasLag), func(b build) {
			customers := b.Table("customers", plans, few)
			var joined topology.Stream[string, int64]
			if c.isLeft {
				joined = b.priced().LeftJoinTable(customers, func(n int64, plan *string) int64 {
					if plan == nil {
						return 0
					}
					return n
				})
			} else {
				joined = b.priced().JoinTable(customers, withoutPlan)
			}
			joined.GroupByKey().Windowed(hourly).Reduce("hours", sum).Final().To(windowed[int64](b, ".finals"))
		}, func(w *world) {
			w.configure("customers", "cleanup.policy", "compact")
			w.begin(false)
			w.traffic(30)
			for i := range 6 {
				w.SendAtOnce(&kgo.Record{Topic: "customers", Key: fmt.Append(nil, "c", i), Value: []byte("other"),
					Timestamp: w.now.Add(time.Second)})
			}
			w.traffic(30)
			w.recentBug()
			w.Compact()
			if c.hasLag { // the first row of a key could have replaced a removed one, but is too young for that
				w.configure("customers", "min.compaction.lag.ms", fmt.Sprint((69 * time.Hour).Milliseconds()))
				w.SendAtOnce(&kgo.Record{Topic: "customers", Key: []byte("new"), Value: []byte("plan"), Timestamp: w.now})
				w.traffic(3)
			}
			const line = "hours --send-past app.finals"
			warnings := []string{c.warning + why}
			if c.flag != "" {
				warnings = append(warnings, "If it finds one, right values may be overwritten")
			}
			w.exits(0, "backfill "+line+c.flag, warnings...)
			w.exits(0, execute+line+c.flag, "Kept: results in app.finals from before")
			w.equalsTwin(".finals")
		})
	}
}

func TestBackfillIsUndoneFromItsSavepoint(t *testing.T) {
	factor := int64(1)
	inWorld(t, "undo", func(b build) {
		in := b.priced().MapValues(func(n int64) int64 { return n * factor }).GroupByKey()
		in.Windowed(hourly).Reduce("hours", sum).Final().To(windowed[int64](b, ".finals"))
		in.Reduce("s", few, sum).To(output[string, int64](b, ".table"))
	}, func(w *world) {
		const line = "hours s --send-past app.finals"
		w.history()
		w.exits(0, execute+line) // so the results that come back are corrections themselves
		w.expire(4, 9)
		dir := w.T.TempDir()
		factor = 3
		w.exits(0, "backfill --execute --save "+dir+" "+line+accepting)
		factor = 1
		if maps.Equal(w.rows("app.finals"), w.rows("ref.finals")) {
			w.T.Fatal("the wrong backfill has changed no result")
		}
		w.traffic(20)
		saved, _ := filepath.Glob(dir + "/*")
		w.exits(0, execute+line+" --start "+saved[0])
		w.equalsTwin(".finals", ".table", "-s-changelog")
		w.continuesLikeTwin()
	})
}

func TestPlanSaysHowFarBackOneCanRepair(t *testing.T) {
	inWorld(t, "settings", metering, func(w *world) {
		w.configure("usage", "retention.ms", "259200000")
		w.configure("customers", "cleanup.policy", "compact")
		w.exits(0, "plan", "Repairs: compaction of customers can remove history at any time")
		w.configure("customers", "min.compaction.lag.ms", "172800000")
		w.exits(0, "plan", "Repairs: the inputs keep 2 days of history (min.compaction.lag.ms of customers)")
		w.configure("customers", "min.compaction.lag.ms", "604800000")
		w.exits(0, "plan", "Repairs: the inputs keep 3 days of history (retention.ms of usage)")
	})
}

func TestPartitionThatWasEmptyFromTheStartBlocksNoRepair(t *testing.T) {
	inWorld(t, "ordered", invoices, func(w *world) {
		w.isOrdered = true
		w.produce(20)
		counts, key := make([]int64, 2), ""
		for _, r := range w.Read("usage") {
			counts[r.Partition]++
			key = string(r.Key)
		}
		w.expire(counts...)
		w.begin(false)
		w.sendAt(key, 1)
		w.deploy(true)
		w.sendAt(key, 190)
		w.deploy(false)
		w.sendAt(key, 300, 420)
		w.exits(0, execute+"hours --send-past app.finals", "Records sent to app.finals: 1.")
		w.equalsTwin(".finals")
	})
}

func TestStragglersAtTheCutKeepTheWindowsBeyondTheRetention(t *testing.T) {
	inWorld(t, "stragglers", invoices, func(w *world) {
		w.now = w.now.Truncate(time.Hour)
		w.begin(false)
		w.sendAt("c1", slices.Concat([]int{190}, slices.Repeat([]int{20}, 64), []int{200, 420, 540})...)
		w.expireFirst()
		w.configure("usage", "retention.ms", fmt.Sprint(time.Since(w.now.Add(195*time.Minute)).Milliseconds()))
		defer w.keeps("app.finals")()
		w.exits(0, execute+"hours --send-past app.finals", "Results in app.finals that were kept")
	})
}

func TestFlagRepairsTheWindowsBeforeTheFirstRecordOfASparsePartition(t *testing.T) {
	inWorld(t, "sparse", invoices, func(w *world) {
		dense, sparse := "c", "c"
		for graph.Partition([]byte(sparse), 2) == graph.Partition([]byte(dense), 2) {
			sparse += "1"
		}
		w.now = w.now.Truncate(time.Hour)
		w.begin(false)
		w.sendAt(sparse, 5)
		w.sendAt(dense, 10, 20)
		w.deploy(true)
		w.sendAt(dense, 190)
		w.deploy(false)
		w.sendAt(sparse, 300, 540)
		w.sendAt(dense, 540)
		w.expire(1, 1)
		w.configure("usage", "retention.ms", fmt.Sprint(time.Since(w.now.Add(25*time.Minute)).Milliseconds()))
		w.exits(0, execute+"hours --send-past app.finals"+accepting, "Records sent to app.finals: 1.")
		w.equalsTwin(".finals")
	})
}

func TestFlagKeepsTheWindowsOfADensePartitionThatWasCutEarly(t *testing.T) {
	inWorld(t, "dense", invoices, func(w *world) {
		w.now = w.now.Truncate(time.Hour)
		w.begin(false)
		w.sendAt("c1", 290, 291, 292, 293, 294, 295, 296, 297, 298, 299, 300, 420, 540)
		w.expireFirst()
		w.configure("usage", "retention.ms", fmt.Sprint(time.Since(w.now.Add(25*time.Minute)).Milliseconds()))
		defer w.keeps("app.finals")()
		w.exits(0, execute+"hours --send-past app.finals"+accepting, "Results in app.finals that were kept")
	})
}

func TestRecordOfTheFutureMakesNoPartitionSparse(t *testing.T) {
	inWorld(t, "future", invoices, func(w *world) {
		const century = 100 * 365 * 24 * 60
		w.now = w.now.Truncate(time.Hour)
		w.begin(false)
		w.sendAt("c1", append(slices.Repeat([]int{3000}, 12), century)...)
		w.expireFirst()
		w.configure("usage", "retention.ms", fmt.Sprint(time.Since(w.now).Milliseconds()))
		defer w.keeps("app.finals")()
		w.exits(0, execute+"hours --send-past app.finals"+accepting, "Results in app.finals that were kept")
	})
}

func TestNewStoreSendsAllWindowsAfterTheCut(t *testing.T) {
	inWorld(t, "Deduplicate", func(b build) {
		in := b.Stream(usage).Deduplicate("seen", 2*time.Hour, func(_ string, n int64) int64 { return n }).GroupByKey()
		in.Count("calls", few)
		if !b.isOld {
			in.Windowed(hourly).Reduce("hours", sum).Final().To(windowed[int64](b, ".finals"))
		}
	}, func(w *world) {
		w.now = w.now.Truncate(time.Hour)
		w.begin(true)
		w.sendAt("c1", 10, 30, 70, 130, 300, 420)
		w.deploy(false)
		w.expireFirst()
		w.exits(0, execute+"hours --send-past app.finals"+accepting)
		got, want := slices.Sorted(maps.Values(w.rows("app.finals"))), []string{"130", "300", "70"}
		if !slices.Equal(got, want) {
			w.T.Errorf("final results: got %q, want %q", got, want)
		}
	})
}

func TestNewStoreIsNotSaidToKeepWindowsThatItNeverHad(t *testing.T) {
	inWorld(t, "retention", func(b build) {
		in := b.Stream(usage).GroupByKey()
		in.Count("calls", few)
		if !b.isOld {
			in.Windowed(hourly).Reduce("hours", sum).Final().To(windowed[int64](b, ".finals"))
		}
	}, func(w *world) {
		w.now = w.now.Truncate(time.Hour)
		w.begin(true)
		w.sendAt("c1", 10, 30, 300, 420)
		w.deploy(false)
		w.expireFirst()
		const line = execute + "hours --send-past app.finals"
		code, text := w.command(w.T.Context(), line)
		if code != 0 || strings.Contains(text, "were kept") || strings.Count(text, "so they are not filled") != 2 {
			w.T.Errorf("exit code %d: %s", code, text)
		}
		for _, want := range []string{"Kept: windows of hours that begin before", "Kept: results in app.finals",
			"Results in app.finals that are left out, because their history may be incomplete: 1."} {
			if !strings.Contains(text, want) {
				w.T.Errorf("the output lacks %q: %s", want, text)
			}
		}
	})
}

func TestCompactionExcusesNoRecentRecordWithoutARow(t *testing.T) {
	inWorld(t, "newer row", func(b build) {
		b.priced().JoinTable(b.Table("customers", plans, few), withoutPlan).
			GroupByKey().Windowed(hourly).Reduce("hours", sum).Final().To(windowed[int64](b, ".finals"))
	}, func(w *world) {
		putRow := func(key string, after time.Duration) {
			w.SendAtOnce(&kgo.Record{Topic: "customers", Key: []byte(key), Value: []byte("other"),
				Timestamp: w.now.Add(after)})
			w.Wait(20 * time.Second)
		}
		w.configure("customers", "cleanup.policy", "compact")
		w.begin(false)
		for i := range 6 {
			putRow(fmt.Sprint("c", i), time.Minute)
		}
		w.Compact()
		w.configure("customers", "min.compaction.lag.ms", fmt.Sprint((71 * time.Hour).Milliseconds()))
		putRow("new", 6*time.Hour)
		w.sendAt("new", 300, 420, 540) // the first finds its row only because that has arrived early
		defer w.keeps("app.finals")()
		w.exits(verbs.Negative, execute+"hours --send-past app.finals", "finds fewer rows")
	})
}

// Without its first record, the sessions of a busy key are split at other times, however late.
func TestSessionsThatFollowACutOneWithoutAPauseAreInDoubt(t *testing.T) {
	inWorld(t, "max length", func(b build) {
		sessions := window.Sessions(20 * time.Minute).MaxLength(25 * time.Minute)
		b.priced().GroupByKey().Sessions(sessions).Count("s").Final().To(windowed[int64](b, ".finals"))
	}, func(w *world) {
		w.begin(false)
		w.sendAt("busy", 0, 10, 20, 30, 40, 50, 60, 70, 80, 90, 100, 110, 120, 130, 140, 150, 160, 170, 400, 500)
		w.expireFirst()
		w.exits(verbs.CannotTell, "reconcile --topic app.finals", "retention has removed records of usage")
		w.exits(verbs.Negative, execute+"s", "a key has not paused since", "--start")
	})
}
