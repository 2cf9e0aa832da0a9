//go:build scenarios

package verbs_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

func concatOfInput(b *topology.Builder) migrateStream {
	return migrateConcat(b.Stream(migrateTopic("in")))
}

// concatInTwoSteps writes and reads the topic mid.
func concatInTwoSteps(b *topology.Builder) migrateStream {
	b.Stream(migrateTopic("in")).To(migrateTopic("mid"))
	return migrateConcat(b.Stream(migrateTopic("mid")))
}

func TestResetWipesEveryDiskOfASourceTable(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"out": 1}, func(w *apptest.World) {
		w.Create("users", 1, "cleanup.policy", "compact")
		declare := func(b *topology.Builder) migrateStream {
			return b.Table("users", migrateTopic("users"), migrateBound, topology.SourceIsChangelog()).
				GroupBy(func(_, city string) (string, string) { return city, "" }).Count("cities", migrateBound).
				MapValues(func(n int64) string { return fmt.Sprint(n) }).Stream()
		}
		first, second := migrateBinary(w, "shop", declare), migrateBinary(w, "shop", declare)
		migrateSend(w, "users", "Oslo", 1, graph.Partition)
		second.whileRunning(func() { w.Wait(2 * time.Second) })
		first.ok("reset", "--execute")
		backlog := w.Lease("shop")
		w.OK(backlog.Post(w.T.Context(), pause.Request{Holder: "test", At: pause.Offsets{"users": {0: 10}}}))
		first.whileRunning(func() { w.Wait(5 * time.Second) })
		w.Release(backlog)
		second.whileRunning(func() { w.Wait(5 * time.Second) })
		tallyIs(w, "out", fmt.Sprint(migrateKeys))
	})
}

func TestResetDoesNotReadItsOwnResultsTwice(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "mid": 2, "out": 1}, func(w *apptest.World) {
		b := migrateBinary(w, "shop", concatInTwoSteps)
		migrateSend(w, "in", "a", 2, graph.Partition)
		migrateGives(w, b, "a")
		dir := b.savepoint()
		b.ok("reset").says("writes and reads mid", "--from mid=latest", "--from mid=earliest")
		b.exits(verbs.Negative, "reset", "--from=out=latest").says("no input")
		b.exits(verbs.Usage, "reset", "--from=mid=saved")
		for _, program := range []binary{b, binaryOf(w, "shop", nil)} {
			program.ok("reset", "--execute", "--from=mid=latest").says("mid goes on at its end")
			migrateGives(w, b, "a")
		}
		for n := 1; b.diesAfter(w, n, "reset", "--execute", "--from=mid=latest"); n += killStride() {
			if o := b.call(w.T.Context(), "plan"); o.code == 0 {
				w.Wait(7 * time.Second) // for its session
				b.whileRunning(func() { w.Wait(2 * time.Second) })
				tallyIs(w, "out", "a")
			}
		}
		b.restore(0, dir, "--from=mid=latest")
		migrateSend(w, "in", "b", 2, graph.Partition)
		migrateGives(w, b, "ab")
	})
}

func TestResetBeforeARestoreNeedsNoFrom(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "mid": 2, "out": 1}, func(w *apptest.World) {
		b := migrateBinary(w, "shop", concatInTwoSteps)
		migrateSend(w, "in", "a", 2, graph.Partition)
		migrateGives(w, b, "a")
		dir := b.savepoint()
		b.ok("reset", "--execute").says("shop is reset", "no instance starts until `savepoint restore`", "cannot start yet")
		b.restore(0, dir)
		migrateSend(w, "in", "b", 2, graph.Partition)
		migrateGives(w, b, "ab")
	})
}

func TestRestoreSettlesAResetForATopicThatItDoesNotRead(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(w *apptest.World) {
		old, next := migrateBinary(w, "shop", concatOfInput), migrateBinary(w, "shop", concatInTwoSteps)
		migrateSend(w, "in", "a", 1, graph.Partition)
		migrateGives(w, old, "a")
		dir := old.savepoint()
		w.Send("mid", "k=v")
		next.ok("reset", "--execute").says("--from for mid")
		old.restore(0, dir)
		migrateSend(w, "in", "b", 1, graph.Partition)
		migrateGives(w, old, "ab")
	})
}

func TestNothingStartsUntilAResetIsToldWhereToResume(t *testing.T) {
	t.Parallel()
	for from, want := range map[string]string{"latest": "a", "earliest": "aa"} {
		savepointWorld(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(w *apptest.World) {
			const cause = "`reset` has left open where to resume"
			b := migrateBinary(w, "shop", concatInTwoSteps)
			migrateSend(w, "in", "a", 1, graph.Partition)
			migrateGives(w, b, "a")
			for _, program := range []binary{b, b, binaryOf(w, "shop", nil)} {
				program.ok("reset", "--execute").says("--from mid=latest")
				ctx, stop := context.WithTimeout(w.T.Context(), time.Minute)
				b.call(ctx, "run").says(cause)
				stop()
			}
			failure := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DeleteTopics}, Err: kerr.TopicDeletionDisabled, Count: -1})
			b.exits(verbs.Failed, "reset", "--execute") // at the topics that the refused start has created
			failure.Remove()
			binaryOf(w, "shop", nil).ok("reset", "--execute")
			b.exits(verbs.Negative, "plan").says(cause)
			b.exits(verbs.Negative, "doctor").says(cause)
			b.ok("reset", "--execute", "--from=mid="+from)
			b.whileRunning(func() { w.Wait(2 * time.Second) })
			tallyIs(w, "out", want)
			if got := len(w.Read("out")); got != migrateKeys*(1+len(want)) {
				w.T.Errorf("from %s: %d results", from, got)
			}
		})
	}
}

func TestResetAsksAboutATableWhoseUpdatesAreCounted(t *testing.T) {
	t.Parallel()
	type table = topology.Table[string, string]
	for note, behind := range map[string]func(table) migrateStream{
		"no instance starts until": func(rows table) migrateStream { return migrateConcat(rows.Stream()) },
		"not sent again stays": func(rows table) migrateStream {
			return rows.GroupBy(func(k, v string) (string, string) { return v, k }).Count("n", migrateBound).
				MapValues(func(n int64) string { return fmt.Sprint(n) }).Stream()
		},
	} {
		savepointWorld(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(w *apptest.World) {
			b := migrateBinary(w, "shop", func(b *topology.Builder) migrateStream {
				b.Stream(migrateTopic("in")).To(migrateTopic("mid"))
				return behind(b.Table("table", migrateTopic("mid"), migrateBound))
			})
			migrateSend(w, "in", "a", 1, graph.Partition)
			b.whileRunning(func() { w.Wait(2 * time.Second) })
			b.ok("reset").says(note)
			b.ok("reset", "--from=mid=earliest").lacks("no instance starts")
		})
	}
}

func TestStartIsRefusedAtTheEndOfATable(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := migrateBinary(w, "shop", func(b *topology.Builder) migrateStream {
			return b.Table("rows", migrateTopic("in"), migrateBound).Stream()
		})
		migrateSend(w, "in", "a", 1, graph.Partition)
		migrateGives(w, b, "a")
		binaryOf(w, "shop", nil).ok("reset", "--execute", "--from=in=latest")
		ctx, stop := context.WithTimeout(w.T.Context(), time.Minute)
		defer stop()
		b.call(ctx, "run").says("would lack its rows", "without --from in=latest")
		b.exits(verbs.Negative, "plan").says("would lack its rows")
		b.ok("reset", "--execute")
		migrateGives(w, b, "a")
	})
}

// Brokers leave the topics that a user may not describe out of a group's offsets.
func TestResetDeletesOffsetsThatItCannotSee(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := migrateBinary(w, "shop", func(b *topology.Builder) migrateStream { return b.Stream(migrateTopic("in")) })
		migrateSend(w, "in", "a", 1, graph.Partition)
		migrateGives(w, b, "a")
		var isHidden atomic.Bool
		isHidden.Store(true)
		w.Fake.ControlKey(int16(kmsg.OffsetFetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
			resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "shop"}}
			return resp, nil, isHidden.Load()
		})
		binaryOf(w, "shop", nil).ok("reset", "--execute").says("shop is reset")
		isHidden.Store(false)
		migrateGives(w, b, "a")
	})
}

func TestResetDoesNotWaitForOffsetsThatOutliveTheirTopic(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := migrateBinary(w, "shop", concatOfInput)
		var isDeleted atomic.Bool
		w.Fake.ControlKey(int16(kmsg.DeleteGroups), func(kmsg.Request) (kmsg.Response, error, bool) {
			isDeleted.Store(true)
			return nil, nil, false
		})
		w.Fake.ControlKey(int16(kmsg.OffsetFetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
			resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "shop", Topics: []kmsg.OffsetFetchResponseGroupTopic{
				{Topic: "gone", Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: 7}}}}}}
			return resp, nil, !isDeleted.Load()
		})
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(int16(kmsg.OffsetFetch), 9) // later ones have ids instead of names
		b.Config.Kafka = append(b.Config.Kafka, kgo.MaxVersions(versions))
		if b.ok("reset", "--execute").says("shop is reset"); !isDeleted.Load() {
			t.Error("the offsets are left")
		}
	})
}

func TestResetTakesNoInputForDeletedAfterOneMiss(t *testing.T) {
	t.Parallel()
	for _, miss := range []*kerr.Error{kerr.UnknownTopicOrPartition, kerr.LeaderNotAvailable} {
		for _, hasTopology := range []bool{true, false} {
			savepointWorld(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(w *apptest.World) {
				b := migrateBinary(w, "shop", concatInTwoSteps)
				migrateSend(w, "in", "a", 1, graph.Partition)
				migrateGives(w, b, "a")
				if !hasTopology {
					b.Topology = nil
				}
				finish := b.heldAt(w, kmsg.ListGroups, "reset", "--from=mid=latest", "--execute")
				w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Topic: "in", Count: 1, Err: miss})
				finish().says("shop is reset")
				if offsets, err := w.Admin.FetchOffsets(w.T.Context(), "shop"); err != nil || len(offsets["in"]) > 0 {
					w.T.Errorf("%s, topology %t: offsets %v, error %v", miss.Message, hasTopology, offsets["in"], err)
				}
			})
		}
	}
}

func TestResetAsksAboutAnInputThatWasMissedAtFirst(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(w *apptest.World) {
		b := migrateBinary(w, "shop", concatInTwoSteps)
		migrateSend(w, "in", "a", 1, graph.Partition)
		migrateGives(w, b, "a")
		miss := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Topic: "mid", Count: -1,
			Err: kerr.UnknownTopicOrPartition})
		finish := b.heldAt(w, kmsg.ListGroups, "reset", "--execute")
		miss.Remove()
		finish().says("writes and reads mid")
	})
}

// cutAt is a connection whose network is cut at the first request of a kind.
type cutAt struct {
	net.Conn
	isCut func(kmsg.Key) bool
}

func (c cutAt) Write(request []byte) (int, error) {
	if c.isCut(kmsg.Key(request[5])) {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(request)
}

func TestResetThatWasCutOffSparesWhatCameAfterIt(t *testing.T) {
	t.Parallel()
	for _, key := range []kmsg.Key{kmsg.JoinGroup, kmsg.OffsetCommit, kmsg.DeleteTopics, kmsg.OffsetDelete,
		kmsg.DeleteGroups} {
		savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
			b := migrateBinary(w, "shop", concatOfInput)
			migrateSend(w, "in", "a", 1, graph.Partition)
			migrateGives(w, b, "a")
			dir := b.savepoint()
			w.OK(w.Fake.DeleteRecords("in", 0, migrateKeys))

			slow, ended := b, make(chan outcome)
			if key == kmsg.DeleteGroups {
				slow.Topology = nil
			}
			var wasCut, isBack atomic.Bool
			isCut := func(k kmsg.Key) bool {
				wasCut.CompareAndSwap(false, k == key)
				return wasCut.Load() && !isBack.Load()
			}
			slow.Config.Kafka = []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
				c, err := w.Net.DialContext(ctx, network, addr)
				return cutAt{c, isCut}, err
			})}
			go func() { ended <- slow.call(w.T.Context(), "reset", "--allow-missing-history", "--execute") }()
			w.Wait(time.Second)
			b.ok("reset", "--allow-missing-history", "--execute")
			b.restore(0, dir)
			isBack.Store(true)
			if o := <-ended; o.code == 0 {
				t.Errorf("cut at %s: %s", key.Name(), o.stdout)
			}
			migrateSend(w, "in", "b", 1, graph.Partition)
			migrateGives(w, b, "ab")
		})
	}
}

func TestVerbsThatReadAGrownInputAgainSaySo(t *testing.T) {
	t.Parallel()
	const grown = "in has probably got more partitions"
	savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		old, b := migrateBinary(w, "old", concatOfInput), migrateBinary(w, "shop", concatOfInput)
		saysNothing := func(o outcome) {
			if strings.Contains(o.stdout+o.stderr, "more partitions") {
				t.Errorf("%q: %s", o.args, o.stdout)
			}
		}
		migrateSend(w, "in", "a", 2, graph.Partition)
		migrateGives(w, old, "a")
		saysNothing(old.ok("reset"))
		dir := old.savepoint()
		savepointGrow(w, 4, "in")
		old.exits(3, "reset").says(grown)
		binaryOf(w, "old", nil).exits(3, "reset").says(grown)
		saysNothing(b.restore(0, dir))
		b.exits(3, "dualrun", "start", "v2", "--from=earliest").says(grown)
		saysNothing(b.ok("dualrun", "start", "v2"))

		app, stop := migrateBinary(w, "again", concatOfInput).start("run")
		defer stop()
		w.Wait(time.Minute)
		var remedies []string
		for _, n := range app.Health().Notices {
			remedies = append(remedies, n.Remedy)
		}
		if !slices.ContainsFunc(remedies, func(r string) bool { return strings.Contains(r, "probably got more partitions") }) {
			t.Errorf("remedies: %q", remedies)
		}
	})
	savepointWorld(t, map[string]int32{"in": 4, "out": 1}, func(w *apptest.World) {
		migrateSend(w, "in", "a", 4, graph.Librdkafka.Partition)
		b := migrateBinary(w, "shop", concatOfInput)
		migrateGives(w, b, "a")
		if o := b.ok("reset"); strings.Contains(o.stdout, grown) {
			t.Errorf("with another partitioner: %s", o.stdout)
		}
	})
}
