//go:build scenarios

package verbs_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

func TestRestoreFromLatestReadsAnEmptyTableWhole(t *testing.T) {
	t.Parallel()
	withSavedShop(t, func(w *apptest.World, s *savedShop) {
		file, b := filepath.Join(w.T.TempDir(), "rows"), s.named("copy")
		w.OK(os.WriteFile(file, []byte(s.ok("savepoint", "inspect", s.savepoint(), "--rows", "totals").stdout), 0o600))
		b.restore(0, "--rows", "totals="+file, "--from", "latest").says("plans fills a table")
		s.send(165, 220)
		s.finish(b)
	})
}

func TestRestoreDoesNotReadItsOwnResultsTwice(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(w *apptest.World) {
		declare := func(b *topology.Builder) migrateStream {
			b.Stream(migrateTopic("in")).To(migrateTopic("mid"))
			return migrateConcat(b.Stream(migrateTopic("mid")))
		}
		old, b := migrateBinary(w, "old", declare), migrateBinary(w, "new", declare)
		migrateSend(w, "in", "a", 1, graph.Partition)
		migrateGives(w, old, "a")
		dir := old.savepoint()
		b.ok("savepoint", "restore", dir, "--from=in=earliest").says("in goes back by 40 offsets")
		b.ok("savepoint", "restore", dir, "--from=earliest").says("has no effect on in")
		migrateSend(w, "in", "b", 1, graph.Partition)
		migrateGives(w, old, "ab")
		b.restore(verbs.Negative, dir).says("would count twice", "--from mid=latest", "--from mid=saved")
		b.ok("savepoint", "restore", dir, "--from=mid=saved", "--from=in=latest").says("in skips 40 offsets")
		b.restore(0, dir, "--from=mid=latest")
		migrateGives(w, b, "ab")
	})
}

func TestRestoreKeepsTheOffsetsOfAllMatches(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"i1": 1, "i2": 1, "out": 1}, func(w *apptest.World) {
		tasks := 1
		declare := func(b *topology.Builder) migrateStream {
			return migrateConcat(b.StreamMatching(migrateTopic("in"), "i.", tasks))
		}
		old, b := migrateBinary(w, "old", declare), migrateBinary(w, "new", declare)
		migrateSend(w, "i2", "a", 1, graph.Partition)
		migrateGives(w, old, "a")
		dir := old.savepoint()
		tasks = 2
		savepointGrow(w, 2, "i1")
		b.restore(verbs.Negative, dir).says("i2 matches a pattern", "give it 2 partitions")
		savepointGrow(w, 2, "i2")
		b.restore(0, dir)
		migrateSend(w, "i2", "b", 2, graph.Partition)
		migrateGives(w, b, "ab")
	})
}

func TestRestoreNamesTheDeadLettersThatItLacks(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.w.Create("dead", 1)
		a.Config.OnProcessError = topology.DeadLetter("dead")
		a.process(a.event("c1", -5, 400))
		plan := []string{"savepoint", "restore", a.savepoint(), "--application=copy"}
		a.ok(plan...).says("lacks the records of 1 dead letters", "dead/0@0")
		a.Refunds = true
		a.ok("dlq", "replay", "--execute")
		a.process()
		a.ok(plan...).says("lacks the records of 1 dead letters") // the copy went to the old repartition topic
		plan[2] = a.savepoint()
		if o := a.ok(plan...); strings.Contains(o.stdout+o.stderr, "dead letters") {
			t.Errorf("after the replay: %s", o.stdout)
		}
	})
}

func TestCopyCountsIfItsOriginalIsSkipped(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "dead": 1, "out": 1}, func(w *apptest.World) {
		poison := "7b"
		b := migrateBinary(w, "app", func(b *topology.Builder) migrateStream {
			return migrateConcat(b.Stream(migrateTopic("in")).Filter(func(k, v string) bool {
				if k+v == poison {
					panic("boom")
				}
				return true
			}))
		})
		b.Config.OnProcessError = topology.DeadLetter("dead")
		migrateSend(w, "in", "a", 1, graph.Partition)
		migrateGives(w, b, "a")
		dir := b.savepoint()
		b.whileRunning(func() { migrateSend(w, "in", "b", 1, graph.Partition) })
		poison = ""
		b.ok("dlq", "replay", "--execute")
		plain := b
		plain.Config.OnProcessError = w.Config("app").OnProcessError
		plain.whileRunning(func() { w.Wait(2 * time.Second) })
		plain.ok("reconcile")
		b.ok("savepoint", "restore", dir, "--assume-partitions=2").says("1 to 2", "without --assume-partitions")
		b.ok("reset", "--execute")
		b.restore(0, dir).lacks("count twice")
		b.Config.SkipRecords = []string{"in/0@47"}
		migrateGives(w, b, "ab")
	})
}

// lateFetches holds each fetch back for four seconds.
type lateFetches struct{ net.Conn }

func (c lateFetches) Write(request []byte) (int, error) {
	if kmsg.Key(request[5]) == kmsg.Fetch {
		<-time.After(4 * time.Second)
	}
	return c.Conn.Write(request)
}

func TestSavepointHasGlobalRowsThatAreReplacedDuringTheCopy(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		w.Create("table", 1, "cleanup.policy", "compact")
		b := migrateBinary(w, "app", func(b *topology.Builder) migrateStream {
			return b.Stream(migrateTopic("in")).JoinGlobal(b.GlobalTable("rows", migrateTopic("table"), migrateBound),
				func(k, _ string) (string, bool) { return k, true }, migrateJoin)
		})
		migrateSend(w, "table", "1", 1, graph.Partition)
		migrateSend(w, "in", "a", 1, graph.Partition)
		migrateGives(w, b, "a1")
		b.Config.Kafka = []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := w.Net.DialContext(ctx, network, addr)
			return lateFetches{c}, err
		})}
		dir, done := w.T.TempDir(), make(chan outcome)
		go func() { done <- b.call(w.T.Context(), "savepoint", "create", dir, "--execute") }()
		w.Wait(time.Second)
		migrateSend(w, "table", "2", 1, graph.Partition)
		migrateSend(w, "table", "2", 1, graph.Partition)
		w.Compact()
		(<-done).says("No instance was running")
		w.Wait(5 * time.Second) // for the last fetch
		if rows := b.ok("savepoint", "inspect", dir, "--rows", "rows").stdout; strings.Count(rows, "\n") != migrateKeys {
			t.Errorf("want %d rows:\n%s", migrateKeys, rows)
		}
	})
}
