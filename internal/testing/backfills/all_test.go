//go:build scenarios

package backfills

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func containsAll(text string, parts []string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

const corrections = "--table app.fees --table app.finals"

func TestAllRepairsAWrongFunctionUnderTraffic(t *testing.T) {
	const sendsPast = "run: app backfill --all --send-past app.fees --send-past app.finals --execute"
	for bug, advice := range map[string]string{truncates: sendsPast, skipsShop: sendsPast,
		billsTests: "--table app.fees deletes them"} {
		inShop(t, bug, delivery(bug), func(s *shop) {
			s.Wait(50 * time.Second)
			s.deploy(false)
			s.exits(0, "backfill --all", advice, "Nothing was changed")
			saved, err := savepoint.Open(s.repair(corrections, "Results that app.alerts lacks, or has with another value: 0."))
			s.OK(err)
			hasWaiting := func(t *savepoint.Topic) bool { return t.Role == savepoint.Internal && t.Records() > 0 }
			if !slices.ContainsFunc(saved.Topics, hasWaiting) {
				s.T.Error("no record has waited to be sorted at the pause")
			}
			s.endsRight()
			s.equalsTwin(".finals")
			s.exits(0, "reconcile "+corrections)
		})
	}
}

func TestAllSendsPastEventsAndRepairsAgain(t *testing.T) {
	inShop(t, "all", delivery(truncates), func(s *shop) {
		const flags = "--send-past app.fees,app.finals"
		s.Wait(30 * time.Second)
		s.deploy(false)
		first := s.repair(flags)
		s.Wait(10 * time.Second)
		s.deploy(true) // the bug comes back
		s.Wait(20 * time.Second)
		s.deploy(false)
		s.repair(flags + " --start " + first)
		s.Wait(10 * time.Second)
		s.repair(flags, "Records sent to app.fees: 0.", "Records sent to app.finals: 0.", "Records sent to app.table: 0.")
		s.endsRight()
		s.equalsTwin(".finals")
		s.exits(0, "reconcile")
		s.exits(0, "reconcile --start "+first)
	})
}

func TestAllStaysPausedUntilItsRestore(t *testing.T) {
	inShop(t, "all", delivery(truncates), func(s *shop) {
		s.Wait(20 * time.Second)
		s.deploy(false)
		stale, _ := s.recompute(corrections)
		isUnchanged := s.keeps("app.fees", "app.table", "app.alerts")
		s.deploy(false)
		s.Wait(30 * time.Second)
		isUnchanged()
		_, status := s.command(s.T.Context(), "status")
		if !strings.Contains(status, stale) {
			t.Errorf("status does not name %q: %s", stale, status)
		}
		outdone, _ := s.recompute(corrections, "Records sent to app.fees: 0.")
		s.stop()
		s.exits(3, stale, "another `backfill --all` has corrected the outputs since", outdone)
		s.exits(3, outdone+" --from usage=latest", "restore it as it is")

		s.deploy(false)
		s.exits(0, "resume --execute")
		s.Wait(5 * time.Second)
		s.stop()
		s.exits(3, outdone, "the offsets have moved")

		s.deploy(false)
		s.Wait(5 * time.Second)
		s.repair(corrections)
		s.endsRight()
	})
}

func TestAllReplacesOldDisksAndStandbys(t *testing.T) {
	inWorld(t, "all", metering, func(w *world) {
		configs := []kolk.Config{w.config(), w.config()}
		deploy := func(isOld bool) {
			w.stop()
			for _, c := range configs {
				w.add(c, isOld)
			}
		}
		w.begin(true)
		deploy(true)
		w.traffic(60)
		deploy(false)
		restore, _ := w.recompute("--send-past app.finals")
		w.stop()
		w.exits(0, restore)
		deploy(false)
		w.traffic(5)
		isAside := func(c kolk.Config) bool {
			_, err := os.Stat(filepath.Join(c.StateDir, "app", "aside"))
			return err == nil
		}
		if slices.ContainsFunc(configs, isAside) {
			w.T.Error("the stores that the repair has replaced are set aside")
		}
		w.OK(w.running[0].Stop())
		w.running = w.running[1:]
		w.continuesLikeTwin()
		w.equalsTwin(".table", ".finals", "-calls-changelog")

		w.stop()
		w.exits(0, "reset --execute")
		deploy(false)
		if !isAside(configs[1]) {
			w.T.Error("the repaired stores are not set aside when their changelogs are gone")
		}
	})
}

func TestAllNamesTheOutputsThatItHasNotCorrected(t *testing.T) {
	inShop(t, "all", delivery(truncates), func(s *shop) {
		s.Wait(30 * time.Second)
		s.deploy(false)
		s.recompute("--send-past app.finals", "Not corrected: app.fees.",
			"run this first: app backfill --all --send-past app.finals --send-past app.fees --save")
		s.repair("--send-past app.finals,app.fees", "Records sent to app.finals: 0.")
		s.endsRight()
	})
}

func TestAllSendsNoWindowAgainThatCloseIdleHasClosed(t *testing.T) {
	inWorld(t, "all", func(b build) { operators["windows"](b, b.priced()) }, func(w *world) {
		w.isOrdered, w.now = true, time.Now().Add(-101*time.Minute)
		deploy := func(isOld bool) {
			w.stop()
			c := w.config()
			c.CloseIdle = time.Minute
			w.add(c, isOld)
		}
		w.change = func(s *verbs.Service) { s.Config.CloseIdle = time.Minute }
		deploy(false)
		w.traffic(20)
		open := len(w.records("app.finals"))
		w.Wait(15 * time.Minute)
		if len(w.records("app.finals")) == open {
			w.T.Fatal("CloseIdle has closed no window")
		}
		isUnchanged := w.keeps("app.finals", "app.table")
		restore, _ := w.recompute("--send-past app.finals")
		w.Wait(2 * time.Minute)
		w.stop()
		w.exits(0, restore)
		deploy(false)
		w.Wait(5 * time.Minute)
		isUnchanged()
	})
}

func TestAllLeavesTheOperatorsPause(t *testing.T) {
	inWorld(t, "all", groups, func(w *world) {
		w.history()
		w.exits(0, "pause --reason maintenance --execute")
		w.repair("")
		isUnchanged := w.keeps("app.table")
		w.traffic(5)
		isUnchanged()
		w.exits(0, "resume --execute", `"maintenance"`)
		w.endsLikeTwin()
	})
}

func (s *letterShop) repair(flags string) {
	s.T.Helper()
	restore, _ := s.recompute(flags)
	s.stop()
	s.exits(0, restore)
	s.deploy(false)
}

func TestAllTellsWhichLettersCount(t *testing.T) {
	for _, repartitions := range []bool{false, true} {
		in := func(name string, s letterShop, body func(*letterShop)) {
			s.repartitions = repartitions
			withLetter(t, fmt.Sprint(name, " ", repartitions), s, body)
		}
		in("counted", letterShop{}, func(s *letterShop) {
			s.repair("")
			s.replays("", 0, 202, `counts twice in "s"`, "dismiss it")
		})
		in("fails again", letterShop{alwaysFails: 100}, func(s *letterShop) {
			restore, _ := s.recompute("")
			s.exits(verbs.Failed, "dlq replay --execute", "a backfill has not finished")
			s.stop()
			s.exits(0, restore)
			s.alwaysFails = 0
			s.deploy(false)
			s.replays("", 1, 202)
			s.repair("")
			s.replays("", 0, 202)
		})
		in("fails later", letterShop{}, func(s *letterShop) {
			s.repair("")
			s.exits(0, "dlq dismiss --execute dead/0@0")
			s.deploy(true)
			s.put("usage", "100") // in a new repartition topic, at an offset that the note has
			s.deploy(false)
			s.replays("", 1, 402)
		})
		in("replayed before", letterShop{}, func(s *letterShop) {
			s.replays("", 1, 202)
			s.repair("")
			s.put("usage", "2")
			s.replays("", 0, 206)
			s.exits(0, "reconcile")
		})
		in("sent to an output", letterShop{hasSink: true, lacksTotal: true}, func(s *letterShop) {
			s.repair("")
			s.exits(0, "dlq list", "1 waiting")
			s.repair("--send-past app.finals")
			s.exits(0, "dlq list", `twice in "app.finals"`, "1 risky")
			s.repair("")
			s.exits(0, "dlq list", `twice in "app.finals"`, "1 risky")
		})
	}
	withLetter(t, "the copy is unread", letterShop{}, func(s *letterShop) {
		s.stop()
		s.exits(0, "dlq replay --execute", "Letters sent: 1.")
		s.repair("")
		s.Wait(10 * time.Second)
		s.replays("", 0, 202)
	})
}

func TestAllKeepsErasedKeysErased(t *testing.T) {
	inWorld(t, "table", groups, func(w *world) {
		w.history()
		w.exits(0, erase+"s c1")
		w.exits(0, "state set --execute --instance localhost:1 s c2 5")
		dir := w.repair("", "stays erased in s", "is recomputed from all its records in s")
		rows, twins := w.rows("app-s-changelog"), w.rows("ref-s-changelog")
		delete(twins, "c1")
		if !maps.Equal(rows, twins) {
			w.T.Errorf("the rows are %q, want %q", rows, twins)
		}
		if _, saved := w.command(w.T.Context(), "savepoint inspect --rows s "+dir); strings.Contains(saved, "c1") {
			w.T.Errorf("the savepoint has the key: %s", saved)
		}
		_, text := w.command(w.T.Context(), "backfill --all")
		if !strings.Contains(text, "stays erased") || strings.Contains(text, "that was set") {
			w.T.Errorf("the journal must keep only the erasure: %s", text)
		}
	})
	inWorld(t, "processor", readingBills, func(w *world) {
		w.history()
		w.exits(0, erase+"held c1")
		w.exits(verbs.Negative, "backfill --all", `erased from store "held"`, "--start")
		w.exits(0, "backfill --all --start "+w.savepoint())
	})
}

func TestAllRestoresTheKeysThatOnlyTheBugHasWritten(t *testing.T) {
	type table = topology.Table[string, int64]
	for name, c := range map[string]struct {
		then      func(table) table
		isRefused bool
	}{
		"rows":        {func(t table) table { return t }, false},
		"mapped rows": {func(t table) table { return t.MapValues(func(n int64) int64 { return -n }) }, true},
	} {
		inWorld(t, name, func(b build) {
			billed := b.Stream(usage).Filter(func(_ string, n int64) bool { return b.isOld || n < 100 })
			c.then(billed.GroupByKey().Reduce("s", few, sum)).To(output[string, int64](b, ".table"))
		}, func(w *world) {
			w.compacts("app.table")
			w.begin(false)
			w.sendAt("known", 1)
			start := "--start " + w.savepoint()
			w.deploy(true)
			w.sendAt("new", 100)
			w.Compact()
			w.deploy(false)
			w.repair(start, "Records sent to app.table: 1.")
			w.equalsTwin(".table")

			w.deploy(true)
			w.sendAt("known", 101)
			w.Compact()
			w.deploy(false)
			if c.isRefused {
				isUnchanged := w.keeps("app.table")
				w.exits(0, "backfill --all "+start, "whose right values are not known: 1")
				w.exits(verbs.Negative, w.all(start), "1 keys of app.table", "--table app.table")
				isUnchanged()
				w.repair(start+" --table app.table", "Records sent to app.table: 1.")
				return
			}
			w.repair(start, "Records sent to app.table: 1.")
			w.equalsTwin(".table")
			w.exits(verbs.CannotTell, "reconcile "+start, "a backfill since the savepoint")
		})
	}
}

func TestAllDeletesTheRowsOfATableThatFollowsUpdates(t *testing.T) {
	inWorld(t, "all", func(b build) {
		billed := b.Stream(usage).Filter(func(_ string, n int64) bool { return b.isOld || n < 100 })
		billed.GroupByKey().Reduce("s", few, sum).Stream().ToTable("last", few).To(output[string, int64](b, ".table"))
	}, func(w *world) {
		w.begin(true)
		w.sendAt("right", 1)
		w.sendAt("wrong", 100)
		w.deploy(false)
		w.repair("", "Records sent to app.table: 1.")
		w.equalsTwin(".table")
	})
}

func TestAllSendsNoEventAgainThatTheOutputHasLost(t *testing.T) {
	for name, lose := range map[string]func(*world){
		"compaction": func(w *world) {
			w.compacts("app.finals")
			w.Compact()
		},
		"retention": func(w *world) {
			var cut kadm.Offsets
			second := w.Read("app.finals")[1]
			cut.AddOffset(second.Topic, second.Partition, second.Offset, -1)
			_, err := w.Admin.DeleteRecords(w.T.Context(), cut)
			w.OK(err)
		},
	} {
		inWorld(t, name, func(b build) {
			b.Stream(usage).MapValues(func(n int64) int64 {
				if b.isOld && n == 3 {
					return 0
				}
				return n
			}).To(output[string, int64](b, ".finals"))
		}, func(w *world) {
			w.begin(true)
			w.sendAt("a", 1, 2, 3)
			lose(w)
			w.deploy(false)
			w.repair("--send-past app.finals", "Records sent to app.finals: 1.", "may have removed them there: ")
		})
	}
}

func TestAllKeepsTheResultsOfAJoinThatWasOutOfOrder(t *testing.T) {
	inWorld(t, "all", func(b build) {
		b.priced().JoinTable(b.Table("plans", plans, few), withoutPlan).GroupByKey().Reduce("s", few, sum).
			To(output[string, int64](b, ".table"))
	}, func(w *world) {
		w.isOrdered = true
		w.deploy(false)
		w.SendAtOnce(&kgo.Record{Topic: "customers", Key: []byte("a"), Value: []byte("plan"), Timestamp: w.now.Add(time.Hour)})
		w.Wait(20 * time.Second)
		w.sendAt("a", 1, 2)
		if len(w.rows("app.table")) != 1 {
			w.T.Fatal("the records have found no row")
		}
		isUnchanged := w.keeps("app.table")
		w.exits(verbs.Negative, w.all(""), "finds fewer rows")
		isUnchanged()
	})
}

func TestAllTellsTransactionsFromCompaction(t *testing.T) {
	inWorld(t, "all", func(b build) {
		b.priced().JoinTable(b.Table("plans", plans, few), withoutPlan).GroupByKey().Reduce("s", few, sum).
			To(output[string, int64](b, ".table"))
	}, func(w *world) {
		w.compacts("customers")
		w.begin(true)
		producer, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
			kgo.TransactionalID("plans"))
		w.OK(err)
		defer producer.Close()
		for range 3 {
			w.OK(producer.BeginTransaction())
			row := &kgo.Record{Topic: "customers", Key: []byte("c1"), Value: []byte("plan"), Timestamp: w.now}
			w.OK(producer.ProduceSync(w.T.Context(), row).FirstErr())
			w.OK(producer.EndTransaction(w.T.Context(), kgo.TryCommit))
			w.traffic(10)
		}
		w.deploy(false)
		w.repair("")
		w.equalsTwin(".table")
		w.Compact()
		w.exits(verbs.Negative, "backfill --all", "compaction may have removed records of customers")
	})
}

func (w *world) compacts(topic string) {
	_, err := w.Admin.AlterTopicConfigs(w.T.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, topic)
	w.OK(err)
}

func TestAllRemovesWhatAKilledRunHasLeft(t *testing.T) {
	inWorld(t, "all", totals, func(w *world) {
		w.history()
		parent := w.T.TempDir()
		left, foreign := filepath.Join(parent, "app-recomputed-1"), filepath.Join(parent, "app-recomputed-2")
		for _, dir := range []string{left, foreign} {
			w.OK(os.MkdirAll(filepath.Join(dir, "unfinished"), 0o700))
			w.OK(os.WriteFile(filepath.Join(dir, "0-0.zst"), nil, 0o600))
		}
		w.OK(os.WriteFile(filepath.Join(foreign, "notes.txt"), nil, 0o600))
		_, finished := w.recompute("--save " + parent)
		_, newest := w.recompute("--save " + parent)
		if dirs, _ := filepath.Glob(filepath.Join(parent, "*")); !slices.Equal(dirs, []string{foreign, finished, newest}) {
			w.T.Errorf("the directories are %q", dirs)
		}
	})
}

func TestAllRefusesBeforeItWrites(t *testing.T) {
	refuses := func(w *world, texts ...string) {
		w.T.Helper()
		isUnchanged := w.keeps("app.table", "app.finals")
		w.exits(verbs.Negative, "backfill --all", texts...)
		w.exits(verbs.Negative, w.all(""), texts...)
		isUnchanged()
	}
	inWorld(t, "retention", groups, func(w *world) {
		w.begin(false)
		w.traffic(30)
		dir := w.savepoint()
		w.expire(2, 2)
		w.deploy(true)
		w.traffic(30)
		w.deploy(false)
		refuses(w, "retention has removed records of usage", "--start")
		w.repair("--start " + dir)
		w.endsLikeTwin()
		w.exits(0, "reconcile --start "+dir)
	})
	inWorld(t, "wall clock", bills(func(in topology.Stream[string, int64]) topology.Stream[string, int64] {
		return trips(in, processor.WallTime, time.Minute)
	}), func(w *world) {
		w.history()
		refuses(w, "wall-clock timers", "savepoint restore --replace")
	})
	inWorld(t, "read again", func(b build) {
		totals(b)
		b.Stream(output[string, int64](b, ".table")).GroupByKey().Count("updates", few)
	}, func(w *world) {
		w.deploy(false)
		refuses(w, "which the topology reads again", "savepoint restore --replace")
	})
	inWorld(t, "flags", totals, func(w *world) {
		w.deploy(false)
		for _, flags := range []string{"", "s --all", "s --table app.table", "--all --allow-missing-history",
			"--all --table app.table --send-past app.table"} {
			w.exits(verbs.Usage, "backfill "+flags)
		}
		w.exits(verbs.Negative, "backfill --all --table typo", `"typo"`)
	})
}

func TestAllRepairsEachOperator(t *testing.T) {
	all := maps.Clone(operators)
	all["suppression"] = func(b build, in topology.Stream[string, int64]) {
		in.GroupByKey().Reduce("s", few, sum).Suppress("held", topology.UntilTimeLimit(20*time.Minute)).
			To(output[string, int64](b, ".table"))
	}
	all["left join"] = func(b build, in topology.Stream[string, int64]) {
		thirds := in.Filter(func(_ string, n int64) bool { return n%3 == 0 })
		in.LeftJoin("joined", thirds, window.Following(20*time.Minute), func(n int64, _ *int64) int64 { return n }).
			GroupByKey().Reduce("s", few, sum).To(output[string, int64](b, ".table"))
	}
	all["grouped table"] = func(b build, in topology.Stream[string, int64]) {
		in.GroupByKey().Reduce("s", few, sum).Filter(func(_ string, n int64) bool { return n%4 != 0 }).
			GroupBy(regrouped).Count("groups", few).To(output[string, int64](b, ".table"))
	}
	all["foreign-key join"] = func(b build, in topology.Stream[string, int64]) {
		planOf := func(_ string, n int64) (string, bool) { return fmt.Sprint("c", n%8), true }
		in.GroupByKey().Reduce("s", few, sum).JoinForeign("x", b.Table("plans", plans, few), planOf, withoutPlan).
			To(output[string, int64](b, ".table"))
	}
	all["source is changelog"] = func(b build, in topology.Stream[string, int64]) {
		in.JoinTable(b.Table("plans", plans, few, topology.SourceIsChangelog()), withoutPlan).GroupByKey().Reduce("s", few, sum).
			To(output[string, int64](b, ".table"))
	}
	for name, declare := range all {
		// The bug changes values, and drops records.
		j := func(b build) {
			declare(b, b.priced().Filter(func(_ string, n int64) bool { return !b.isOld || n%8 != 0 }))
		}
		inWorld(t, name, j, func(w *world) {
			w.isOrdered = true
			if name == "source is changelog" {
				w.compacts("customers")
			}
			w.history()
			flags := ""
			if _, plan := w.command(w.T.Context(), "backfill --all"); strings.Contains(plan, "Output app.finals") {
				flags = "--table app.finals"
			}
			w.repair(flags)
			w.continuesLikeTwin()
			w.equalsTwin(".table", ".finals")
		})
	}
}

// killedAt runs a command that dies at its request number n. It reports whether there was one.
func (w *world) killedAt(n int, line string) (isKilled bool, text string) {
	ctx, cancel := context.WithCancel(w.T.Context())
	defer cancel()
	var requests atomic.Int64
	w.beforeRequest = func(kmsg.Key) error {
		if requests.Add(1) < int64(n) {
			return nil
		}
		cancel()
		return net.ErrClosed
	}
	code, text := w.command(ctx, line)
	w.beforeRequest = nil
	if ctx.Err() == nil && code != 0 {
		w.T.Fatalf("%s exits with %d: %s", line, code, text)
	}
	return ctx.Err() != nil, text
}

var killStride = flag.Int("all.stride", tier.Pick(79, 29), "kill backfill --all and its restore at every nth request")

func TestAllSurvivesAKillAtEachRequest(t *testing.T) {
	stride, line := *killStride, execute+"--all --save "+t.TempDir()+" --send-past app.finals"
	inWorld(t, "all", metering, func(w *world) {
		w.history()
		for n, isKilled := stride, true; isKilled; n += stride {
			isKilled, _ = w.killedAt(n, line)
			before := w.records("app-calls-changelog")
			w.traffic(2) // the lease expires
			_, status := w.command(w.T.Context(), "status")
			_, restore, isPaused := strings.Cut(status, "savepoint restore ")
			if runsOn := len(w.records("app-calls-changelog", before...)) > 0; isPaused == runsOn {
				t.Fatalf("after a kill at request %d, it runs on: %v: %s", n, runsOn, status)
			}
			if isPaused {
				_, err := os.Stat(filepath.Join(strings.Fields(restore)[0], "manifest.sha256"))
				w.OK(err)
			}
		}
		w.repair("--send-past app.finals")
		w.continuesLikeTwin()
		w.equalsTwin(".table", ".finals", "-calls-changelog")
		w.exits(0, "reconcile")
	})
}

func TestRestoreOfAllSurvivesAKillAtEachRequest(t *testing.T) {
	stride := *killStride
	inWorld(t, "all", groups, func(w *world) {
		w.begin(true)
		for n, isKilled := stride, true; isKilled; n += stride {
			w.deploy(true)
			w.traffic(3)
			w.deploy(false)
			restore, _ := w.recompute("")
			w.stop()
			isKilled, _ = w.killedAt(n, restore)
			w.Wait(7 * time.Second) // for the session of the killed restore
			w.exits(0, restore)
			w.deploy(false)
			w.traffic(3)
			w.equalsTwin(".table", "-s-changelog", "-groups-changelog")
		}
		w.exits(0, "reconcile")
	})
}

// A reader that upserts ends with the old event that the repair has sent.
func TestReconcileNamesTableForLastValuesAfterPastEvents(t *testing.T) {
	inWorld(t, "changes", func(b build) {
		b.Stream(usage).ToTable("last", few).Changes(func(_ string, c topology.Change[int64]) int64 { return *c.New }).
			FilterValues(func(n int64) bool { return !b.isOld || n != 1 }).To(output[string, int64](b, ".finals"))
	}, func(w *world) {
		w.isOrdered = true
		w.deploy(true)
		for _, value := range []string{"1", "2"} {
			w.SendAtOnce(&kgo.Record{Topic: "usage", Key: []byte("a"), Value: []byte(value)})
			w.Wait(5 * time.Second)
		}
		w.deploy(false)
		w.repair("--send-past app.finals")
		w.exits(verbs.Negative, "reconcile", "app backfill --all --table app.finals`")
		w.repair("--table app.finals")
		w.exits(0, "reconcile --table app.finals")
	})
}

// The first row waits for its turn in the recomputation too, where the third one overtakes it.
func TestAllSortsTheFirstRowOfAGroupedTable(t *testing.T) {
	inWorld(t, "groups", func(b build) {
		rows := topology.JSONTopic[int64]("rows").TimedBy(func(_ string, ms int64) time.Time { return time.UnixMilli(ms) })
		changes := b.Table("rows", rows, few).GroupBy(func(_ string, ms int64) (string, int64) { return fmt.Sprint(ms), ms }).
			Max("latest", few, func(ms int64) int64 { return ms }).
			Changes(func(string, topology.Change[int64]) string { return "changed" })
		changes.To(output[string, string](b, ".finals"))
		changes.GroupByKey().Reduce("last", few, func(_, next string) string { return next }) // needs order
	}, func(w *world) {
		w.isOrdered, w.delay = true, 3*time.Second
		w.Create("rows", 1)
		w.deploy(false)
		for _, age := range []int64{0, 0, 2000} {
			w.SendAtOnce(&kgo.Record{Topic: "rows", Key: []byte("b"), Value: fmt.Append(nil, time.Now().UnixMilli()-age)})
		}
		w.Wait(20 * time.Second)
		w.repair("--send-past app.finals", "Records sent to app.finals: 0.")
		if events := w.Read("app.finals"); len(events) != 1 {
			t.Errorf("there are %d events, want only that of the last row", len(events))
		}
	})
}

// The topic has the right result, and then the correction of a repair with a wrong build.
func TestAllWithTableRepeatsAFinalResultThatWasReplaced(t *testing.T) {
	factor := int64(1)
	inWorld(t, "finals", func(b build) {
		by := factor
		b.Stream(usage).MapValues(func(n int64) int64 { return n * by }).GroupByKey().
			Windowed(window.Tumbling(time.Minute)).Reduce("s", sum).Final().
			To(windowed[int64](b, ".finals"))
	}, func(w *world) {
		w.deploy(false)
		for range 2 {
			w.now = w.now.Add(time.Hour)
			w.sendAt("a", 1)
		}
		factor = 2
		w.deploy(false)
		w.repair("--send-past app.finals", "Records sent to app.finals: 1.")
		factor = 1
		w.deploy(false)
		w.repair("--table app.finals", "Records sent to app.finals: 1.")
		if all := w.Read("app.finals"); len(all) != 3 || !slices.Equal(all[2].Value, all[0].Value) {
			t.Errorf("the results are %v, want the first one again", all)
		}
	})
}
