//go:build scenarios

package verbs_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/migrate"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// scoredTopology has operators with a second store. The score of a value is its first letter.
func scoredTopology() *topology.Builder {
	b, first := topology.NewUnordered(), func(v string) string { return v[:1] }
	in := b.Stream(migrateTopic("in"))
	topology.Top(in.GroupByKey(), "top", migrateBound, 2, first).Lists().
		MapValues(func(l []string) string { return strings.Join(l, " ") }).To(migrateTopic("out"))
	topology.WindowTop(in.GroupByKey().Windowed(window.Tumbling(24*time.Hour)), "daily", 20, first)
	topology.Last(in.GroupByKey(), "last", migrateBound, 2)
	in.GroupByKey().CountDistinct("count", migrateBound, first)
	in.GroupByKey().AggregateDistinct("seen", serde.String(), migrateBound,
		func(_, v, all string, _ topology.Sets[string]) string { return all + v })
	rows := in.ToTable("rows", migrateBound).GroupBy(func(k, v string) (string, string) { return k, v })
	rows.Min("least", migrateBound, first)
	topology.TableTop(rows, "best", migrateBound, 2, first)
	in.LeftJoin("pairs", b.Stream(migrateTopic("other")), window.Within(time.Hour),
		func(l string, _ *string) string { return l })
	return b
}

func TestConvertKeepsSecondStoresRightOrRefuses(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "other": 1, "out": 1}, func(w *apptest.World) {
		old, b := binaryOf(w, "old", scoredTopology), binaryOf(w, "new", scoredTopology)
		for _, v := range []string{"a", "c", "e"} {
			migrateSend(w, "in", v, 1, graph.Partition)
		}
		old.whileRunning(func() { w.Wait(3 * time.Second) })
		dir := old.savepoint()
		convert := func(code int, old, f any, stores ...string) outcome {
			t.Helper()
			b.Migrations = nil
			for _, name := range stores {
				b.Migrations = append(b.Migrations, migrate.Func{Store: name, Old: old, Convert: f})
			}
			o := b.call(w.T.Context(), "savepoint", "restore", dir, "--convert", strings.Join(stores, ","))
			if o.code != code {
				t.Errorf("%q: exit code %d: %s", stores, o.code, o.stderr)
			}
			return o
		}
		text, same := serde.String(), func(s string) (string, error) { return s, nil }
		rescore := func(s string) (string, error) { return "z" + s, nil }
		keepScore := func(s string) (string, error) { return s + "!", nil }
		convert(verbs.Negative, text, rescore, "top").says("another score", "top-index")
		convert(verbs.Negative, text, rescore, "daily").says("another score", "daily-index")
		convert(verbs.Negative, text, rescore, "best", "best-index").says("another score")
		convert(verbs.Negative, text, keepScore, "best").says("--convert best-index")
		convert(verbs.Negative, text, keepScore, "best-index").says("--convert best")
		convert(verbs.Negative, text, rescore, "least").says("least-scores")
		convert(verbs.Negative, serde.Int64(), func(n int64) (int64, error) { return 2 * n, nil }, "count").
			says("count-members")
		convert(verbs.Negative, text, rescore, "pairs-this-join-store").says("pairs-left-shared-join-store")
		convert(0, text, rescore, "last", "seen")
		convert(0, text, same, "least")
		convert(0, text, keepScore, "top", "daily", "best", "best-index")
		b.Migrations = []migrate.Func{{Store: "best", Old: text, Convert: same},
			{Store: "best-index", Old: text, Convert: keepScore}}
		b.exits(verbs.Negative, "savepoint", "restore", dir, "--convert=best,best-index").says("the same function")
		convert(0, text, keepScore, "top")

		file := filepath.Join(w.T.TempDir(), "rows")
		w.OK(os.WriteFile(file, []byte(`{"key":"1","value":"a"}`), 0o600))
		b.exits(verbs.Negative, "savepoint", "restore", dir, "--rows", "least="+file).says("least-scores")

		b.restore(0, dir, "--convert=top")
		migrateSend(w, "in", "d", 1, graph.Partition)
		migrateGives(w, b, "e! d")
	})
}

func TestRestoreChecksFilesOfRowsBeforeItWrites(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b, file := migrateBinary(w, "shop", concatOfInput), filepath.Join(w.T.TempDir(), "rows")
		load := func(code int, content string, more ...string) outcome {
			w.OK(os.WriteFile(file, []byte(content), 0o600))
			return b.restore(code, append(more, "--rows", "rows="+file)...)
		}
		for _, content := range []string{"", "\n \n"} {
			load(verbs.Negative, content).says("has no rows", "--allow-empty rows")
		}
		large := `{"key":"a","value":"b"}` + "\n" + `{"key":"c","value":"` + strings.Repeat("x", 2<<20) + `"}`
		load(verbs.Negative, large).says("line 2", "max.message.bytes")
		resetLeaves(w)
		load(0, "", "--allow-empty=rows")
		b.ok("reset", "--execute")
		b.Config.InternalTopics.Config = map[string]string{"max.message.bytes": strconv.Itoa(3 << 20)}
		load(0, large)
	})
}

// The broker of these tests takes 200,000 bytes, but shows Kafka's default for its topics.
func TestRestoreNamesTheSettingForAHiddenBatchLimit(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b, file := migrateBinary(w, "shop", concatOfInput), filepath.Join(w.T.TempDir(), "rows")
		var rows []byte
		random, value := rand.NewChaCha8([32]byte{}), make([]byte, 2000)
		for i := range 200 {
			_, _ = random.Read(value)
			rows = fmt.Appendf(rows, `{"key":"%d","value":"%x"}`+"\n", i, value)
		}
		w.OK(os.WriteFile(file, rows, 0o600))
		b.restore(1, "--rows", "rows="+file).says("write a batch", "set max.request.size")

		b.Config.Kafka = append(b.Config.Kafka, cluster.MaxRequestSize(200_000))
		b.restore(0, "--rows", "rows="+file)
	})
}

func TestExportOfDeletedRowsCanBeLoaded(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		declare := func(b *topology.Builder) migrateStream {
			rows := b.Table("rows", migrateTopic("in"), migrateBound)
			rows.Store()
			return rows.Stream()
		}
		old, b := migrateBinary(w, "old", declare), migrateBinary(w, "new", declare)
		file := filepath.Join(w.T.TempDir(), "rows")
		w.OK(os.WriteFile(file, nil, 0o600))
		produce(w, []*kgo.Record{{Topic: "in", Key: []byte("k"), Value: []byte("v")}})
		old.whileRunning(func() { w.Wait(2 * time.Second) })
		b.restore(verbs.Negative, old.savepoint(), "--rows", "rows="+file).says("has no rows")
		produce(w, []*kgo.Record{{Topic: "in", Key: []byte("k")}})
		old.whileRunning(func() { w.Wait(2 * time.Second) })
		b.restore(0, old.savepoint(), "--rows", "rows="+file)
	})
}

func TestSavepointAfterACutoverGoesOnUnderAnyName(t *testing.T) {
	t.Parallel()
	stateless := func(b *topology.Builder) migrateStream {
		b.Stream(migrateTopic("in")).To(migrateTopic("mid"))
		return b.Stream(migrateTopic("mid"))
	}
	for want, declare := range map[string]func(*topology.Builder) migrateStream{"abc": concatInTwoSteps, "c": stateless} {
		savepointWorld(t, map[string]int32{"in": 2, "mid": 2, "out": 1}, func(w *apptest.World) {
			old, next, b := migrateBinary(w, "shop", declare), migrateBinary(w, dualrunName, declare),
				migrateBinary(w, "shop2", declare)
			old.whileRunning(func() {
				migrateSend(w, "in", "a", 2, graph.Partition)
				old.ok("dualrun", "start", "v2", "--sole-writer", "--execute")
				next.whileRunning(func() {
					old.ok("dualrun", "cutover", "v2", "--execute")
					migrateSend(w, "in", "b", 2, graph.Partition)
					w.Wait(2 * time.Second)
				})
			})
			b.restore(0, next.savepoint())
			migrateSend(w, "in", "c", 2, graph.Partition)
			migrateGives(w, b, want)

			migrateSend(w, graph.TrialTopic(dualrunName, "mid"), "unread", 2, graph.Partition)
			migrateBinary(w, "shop3", declare).restore(verbs.Negative, next.savepoint()).says("unread at the savepoint")
			migrateBinary(w, "shop3", declare).restore(verbs.Negative, next.savepoint(), "--from=mid/0@0").
				says("mid-trial-topic/1", "unread at the savepoint")
		})
	}
}

func TestCatchUpLeavesNothingThatARestoreRefuses(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "mid": 2, "out": 1}, func(w *apptest.World) {
		old, b := migrateBinary(w, "old", concatInTwoSteps), migrateBinary(w, "new", concatInTwoSteps)
		old.whileRunning(func() { w.Wait(time.Second) })
		migrateSend(w, "in", "a", 2, graph.Partition)
		savepointGrow(w, 4, "in", "mid")
		old.ok("savepoint", "catch-up", "--execute").says("has caught up")
		b.restore(0, old.savepoint())
		migrateSend(w, "in", "b", 4, graph.Partition)
		migrateGives(w, b, "ab")
	})
}

func TestCatchUpProcessesALoop(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		declare := func(b *topology.Builder) migrateStream {
			jobs := b.Stream(migrateTopic("in"))
			jobs.Filter(func(_, v string) bool { return v == "a" }).MapValues(strings.ToUpper).To(migrateTopic("in"))
			return migrateConcat(jobs)
		}
		old, b := migrateBinary(w, "old", declare), migrateBinary(w, "new", declare)
		old.whileRunning(func() { w.Wait(time.Second) })
		migrateSend(w, "in", "a", 2, graph.Partition)
		savepointGrow(w, 4, "in")
		old.ok("savepoint", "catch-up", "--execute").says("has caught up")
		b.restore(0, old.savepoint())
		b.whileRunning(func() { w.Wait(2 * time.Second) }) // for the keys that have not moved
		migrateSend(w, "in", "b", 4, graph.Partition)
		migrateGives(w, b, "aAb")
	})
}

func TestCatchUpLeavesLaterRecordsOfASharedTopic(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "mid": 2, "out": 1}, func(w *apptest.World) {
		b := migrateBinary(w, "shop", concatInTwoSteps)
		b.whileRunning(func() { w.Wait(time.Second) })
		migrateSend(w, "in", "a", 2, graph.Partition)
		savepointGrow(w, 4, "in")
		migrateSend(w, "mid", "later", 2, graph.Partition)
		b.ok("savepoint", "catch-up", "--execute").says("has caught up")
		if sent, read := len(w.Read("mid"))-migrateKeys, len(w.Read("out")); sent != migrateKeys || read != 0 {
			t.Errorf("%d records were sent to mid, and %d were read there", sent, read)
		}
	})
}

func TestCatchUpIsNotDoneWhileProducersUseTheOldCount(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		b, done := migrateBinary(w, "shop", concatOfInput), make(chan outcome)
		b.whileRunning(func() { w.Wait(time.Second) })
		migrateSend(w, "in", "a", 2, graph.Partition)
		savepointGrow(w, 4, "in")
		w.Slow(kmsg.JoinGroup, 3*time.Second)
		go func() { done <- b.call(w.T.Context(), "savepoint", "catch-up", "--execute") }()
		w.Wait(time.Second)
		migrateSend(w, "in", "b", 2, graph.Partition)
		if o := (<-done).says("has not caught up", "in/0"); o.code != verbs.Negative {
			t.Errorf("exit code %d", o.code)
		}
	})
}

// slowRestores holds back the fetches of changelogs until a time.
type slowRestores struct {
	net.Conn
	until time.Time
}

func (c slowRestores) Write(request []byte) (int, error) {
	if kmsg.Key(request[5]) == kmsg.Fetch && bytes.Contains(request, []byte("restore")) { // in the client's id
		<-time.After(time.Until(c.until))
	}
	return c.Conn.Write(request)
}

func TestSavepointDoesNotStopAllTasksForOneRestore(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		declare := func(b *topology.Builder) migrateStream {
			migrateConcat(b.Stream(migrateTopic("other")))
			return b.Stream(migrateTopic("in"))
		}
		w.Create("other", 1)
		migrateSend(w, "other", "a", 1, graph.Partition)
		migrateBinary(w, "shop", declare).whileRunning(func() { w.Wait(2 * time.Second) })

		b, slow, restored := migrateBinary(w, "shop", declare), migrateBinary(w, "shop", declare), time.Now().Add(time.Minute)
		slow.Config.Kafka = []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := w.Net.DialContext(ctx, network, addr)
			return slowRestores{c, restored}, err
		})}
		ctx, stop := context.WithCancel(w.T.Context())
		ran, created := make(chan outcome), make(chan []outcome)
		go func() { ran <- slow.call(ctx, "run") }()
		defer func() { stop(); <-ran }()
		w.Wait(5 * time.Second)
		go func() {
			create := []string{"savepoint", "create", w.T.TempDir(), "--execute"}
			created <- []outcome{b.call(ctx, append(create, "--wait=10s")...), b.call(ctx, create...)}
		}()
		for i := 0; time.Now().Before(restored.Add(5 * time.Second)); i++ {
			w.Send("in", fmt.Sprint(i, "=x"))
			if !w.Until(5*time.Second, func() bool { return len(w.Read("out")) > i }) {
				t.Errorf("the healthy tasks stand still, %v before the restore ends", time.Until(restored))
				break
			}
			w.Wait(5 * time.Second)
		}
		all := <-created
		if all[0].says("--wait", "1 of 3 tasks"); all[0].code == 0 || all[1].code != 0 {
			t.Errorf("exit codes %d and %d: %s", all[0].code, all[1].code, all[1].stderr)
		}
		b.Config.Kafka = savepointDialer(w, func() bool { <-time.After(300 * time.Millisecond); return true })
		b.exits(verbs.Failed, "savepoint", "create", w.T.TempDir(), "--execute", "--max-pause=1s").says("--max-pause 1s")
		w.Wait(time.Second) // for its last request
	})
}

func TestSavepointPausesAsLongAsItNeedsUnlessLimited(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := migrateBinary(w, "shop", concatOfInput)
		migrateSend(w, "in", "a", 1, graph.Partition)
		b.whileRunning(func() {
			w.Wait(2 * time.Second)
			slow := b
			slow.Config.Kafka = savepointDialer(w, func() bool { <-time.After(2 * time.Second); return true })
			var done struct {
				Plan struct {
					Paused float64 `json:"paused_seconds"`
				}
			}
			if slow.ok("savepoint", "create", w.T.TempDir(), "--execute", "-o", "json").decode(&done); done.Plan.Paused <= 30 {
				t.Errorf("the pause took only %v s", done.Plan.Paused)
			}
			slow.exits(verbs.Failed, "dualrun", "start", "v2", "--execute", "--max-pause=1s").says("--max-pause 1s")
			w.Wait(time.Minute) // for its last requests
		})
	})
}
