//go:build scenarios

package verbs_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/internal/tools/migrate"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type migrateStream = topology.Stream[string, string]

var migrateBound = store.FiniteKeys(100)

func migrateTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func migrateJoin(a, b string) string { return a + b }

func migrateConcat(s migrateStream) migrateStream {
	return s.GroupByKey().Reduce("rows", migrateBound, migrateJoin).Stream()
}

// migrateIndex is migrateConcat as a processor, whose keys have this prefix.
type migrateIndex string

var migrateRows = store.NewKeyValue("rows", serde.String(), serde.String(), migrateBound)

func (x migrateIndex) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	old, _ := ctx.Store(migrateRows).Get(string(x) + r.Key)
	ctx.Store(migrateRows).Put(string(x)+r.Key, old+r.Value)
	ctx.Forward(r.WithValue(old + r.Value))
	return nil
}

func migrateBinary(w *apptest.World, app string, declare func(*topology.Builder) migrateStream) binary {
	return binaryOf(w, app, func() *topology.Builder {
		b := topology.NewUnordered()
		declare(b).To(migrateTopic("out"))
		return b
	})
}

const migrateKeys = 40

// migrateSend sends a value for each key.
func migrateSend(w *apptest.World, topic, value string, n int32, partition func([]byte, int32) int32) {
	client, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.OK(err)
	defer client.Close()
	var all []*kgo.Record
	for i := range migrateKeys {
		key := fmt.Append(nil, i)
		all = append(all, &kgo.Record{Topic: topic, Partition: partition(key, n), Key: key, Value: []byte(value)})
	}
	w.OK(client.ProduceSync(w.T.Context(), all...).FirstErr())
	w.Wait(time.Second)
}

// migrateGives runs an instance, which must send one result for each key.
func migrateGives(w *apptest.World, b binary, want string) {
	w.T.Helper()
	before := len(w.Read("out"))
	b.whileRunning(func() { w.Wait(2 * time.Second) })
	got := make(map[string]int64)
	for _, r := range w.Read("out")[before:] {
		got[string(r.Value)]++
	}
	w.Same("results", got, map[string]int64{want: migrateKeys})
}

func TestMigrateFollowsEachWayToPlaceKeys(t *testing.T) {
	t.Parallel()
	in, tasks := migrateTopic("in"), 0
	modulo := func(k string, n int) int { i, _ := strconv.Atoi(k); return i % n }
	byModulo := func(k []byte, n int32) int32 { return int32(modulo(string(k), int(n))) }
	byRecord := func(k, _ string, n int) int { return modulo(k, n) }
	of := func(t topology.Topic[string, string]) func(*topology.Builder) migrateStream {
		return func(b *topology.Builder) migrateStream { return migrateConcat(b.Stream(t)) }
	}
	cases := []struct {
		name      string
		declare   func(*topology.Builder) migrateStream
		partition func([]byte, int32) int32
		needs     *migrate.Func
	}{
		{"processor", func(b *topology.Builder) migrateStream {
			return b.Stream(in).Process("index", func() migrateIndex { return "of " }, migrateRows).Stream
		}, graph.Partition, &migrate.Func{Store: "rows", Key: func(k, _ string) string { return k[3:] }}},
		{"pattern", func(b *topology.Builder) migrateStream { return migrateConcat(b.StreamMatching(in, "i.", tasks)) },
			graph.Partition, nil},
		{"sarama", of(in.PartitionedAs(topology.Sarama)), graph.Sarama.Partition, nil},
		{"repartitioned", of(in.Repartitioned()), graph.Librdkafka.Partition, nil},
		{"by key", of(in.PartitionedByKey(modulo)), byModulo, nil},
		{"by value", of(in.PartitionedBy(byRecord)), byModulo, &migrate.Func{Store: "rows", Partition: byRecord}},
	}
	if !tier.IsLong() {
		cases = cases[:1]
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
				old, grown := migrateBinary(w, "old", c.declare), migrateBinary(w, "grown", c.declare)
				tasks = 2
				migrateSend(w, "in", "a", 2, c.partition)
				migrateGives(w, old, "a")
				dir := old.savepoint()
				tasks = 4
				savepointGrow(w, 4, "in")
				migrateSend(w, "in", "b", 4, c.partition)
				if c.needs != nil {
					grown.restore(verbs.Negative, dir).says("store rows cannot move", "cli.PlaceByKey or cli.PlaceRows")
					grown.Migrations = []migrate.Func{*c.needs}
				}
				grown.restore(0, dir)
				migrateGives(w, grown, "ab")
			})
		})
	}
}

func TestMigrateAsksWhereOldPartitionsProveNothing(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		in := migrateTopic("in")
		declare := func(b *topology.Builder) migrateStream {
			return b.Stream(in).Process("index", func() migrateIndex { return "" }, migrateRows).Stream
		}
		old, b := migrateBinary(w, "old", declare), migrateBinary(w, "new", declare)
		migrateSend(w, "in", "a", 1, graph.Partition)
		migrateGives(w, old, "a")
		dir := old.savepoint()
		savepointGrow(w, 2, "in")
		migrateSend(w, "in", "b", 2, graph.Librdkafka.Partition)
		b.restore(verbs.Negative, dir, "--from=in=latest").says("give --by-key rows", "but it is in in/1", "PartitionedAs")
		in = in.PartitionedAs(topology.Librdkafka)
		b.restore(0, dir, "--by-key", "rows")
		migrateGives(w, b, "ab")
	})
}

func TestMigrateBetweenTwoStepsSendsEachFinalOnce(t *testing.T) {
	t.Parallel()
	finals := func(s migrateStream) migrateStream {
		return s.GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(0)).
			Reduce("rows", migrateJoin).Final().
			ByKey(func(_ window.Key[string], v string) string { <-time.After(200 * time.Millisecond); return v })
	}
	declare := func(b *topology.Builder) migrateStream { return finals(b.Stream(migrateTopic("in"))) }
	rerouted := func(b *topology.Builder) migrateStream {
		return finals(b.Stream(migrateTopic("in")).Repartition("moved", topology.Partitions(1)))
	}
	for _, grows := range []bool{false, true} {
		savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
			old, b := migrateBinary(w, "old", declare), migrateBinary(w, "new", declare)
			migrateSend(w, "in", "a", 1, graph.Partition)
			w.Wait(time.Minute)
			produce(w, []*kgo.Record{{Topic: "in", Key: []byte("later"), Value: []byte("b")}})
			old.Config.CloseTimeout = 4 * time.Second // too short for the rest
			old.whileRunning(func() { w.Wait(2 * time.Second) })
			if grows {
				savepointGrow(w, 2, "in")
				b.restore(verbs.Negative, old.savepoint()).says("only some of the results", "savepoint catch-up")
				migrateBinary(w, "old", rerouted).exits(verbs.Negative, "savepoint", "create", t.TempDir(), "--execute").
					says("will be refused", "only some of the results")
				old.ok("savepoint", "catch-up", "--execute")
			}
			b.restore(0, old.savepoint())
			b.whileRunning(func() { w.Wait(10 * time.Second) })
			got, want := make(map[string]int64), make(map[string]int64)
			for _, r := range w.Read("out") {
				got[string(r.Key)]++
			}
			for i := range migrateKeys {
				want[fmt.Sprint(i)] = 1
			}
			w.Same("finals", got, want)
		})
	}
}

func TestMigrateConvertsWhatWaitsInABuffer(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		as := func(app string, s serde.Serde[string]) binary {
			return migrateBinary(w, app, func(b *topology.Builder) migrateStream {
				return b.Stream(migrateTopic("in")).WithValue(s).InOrder("rows", time.Minute)
			})
		}
		old, b := as("old", serde.String()), as("new", serde.JSON[string]())
		migrateSend(w, "in", "a", 1, graph.Partition)
		old.whileRunning(func() { w.Wait(time.Second) })
		b.Migrations = []migrate.Func{{Store: "rows", Old: serde.String(),
			Convert: func(s string) (string, error) { return s + "!", nil }}}
		b.restore(0, as("old", serde.JSON[string]()).savepoint(), "--convert=rows") // the new build takes the savepoint
		w.Wait(time.Minute)
		produce(w, []*kgo.Record{{Topic: "in", Key: []byte("later"), Value: []byte("b")}})
		migrateGives(w, b, "a!")
	})
}

func TestMigrateTableWhoseSourceIsItsChangelog(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		with := func(opts ...topology.TableOption) func(*topology.Builder) migrateStream {
			return func(b *topology.Builder) migrateStream {
				return b.Stream(migrateTopic("in")).
					JoinTable(b.Table("rows", migrateTopic("table"), migrateBound, opts...), migrateJoin)
			}
		}
		w.Create("table", 2, "cleanup.policy", "compact")
		b := migrateBinary(w, "app", with(topology.SourceIsChangelog()))
		send := func(topic, value string) { migrateSend(w, topic, value, 2, graph.Partition) }
		send("table", "1")
		send("in", "a")
		migrateGives(w, b, "a1")
		dir := b.savepoint()
		send("in", "b")
		send("table", "2")
		send("table", "3")
		migrateGives(w, b, "b1")
		b.ok("reset", "--execute")
		b.restore(0, dir)
		migrateGives(w, b, "b1") // its disk has the rows "3"

		w.Compact()
		b.restore(verbs.Negative, dir, "--application", "copy").says("compaction has removed", "SourceIsChangelog out")
		b = migrateBinary(w, "copy", with())
		b.restore(0, dir)
		migrateGives(w, b, "b1")
	})
}

func TestMigrateConvertsValuesAndChecksSchemaIDs(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		as := func(app string, s serde.Serde[string]) binary {
			return migrateBinary(w, app, func(b *topology.Builder) migrateStream {
				return migrateConcat(b.Stream(migrateTopic("in")).WithValue(s))
			})
		}
		reg, fake := registrytest.New()
		defer fake.Close()
		old, b := as("old", serde.JSON[string]()), as("new", jsonschema.For[string](reg))
		migrateSend(w, "in", "a", 1, graph.Partition)
		migrateGives(w, old, "a")
		dir := old.savepoint()
		savepointGrow(w, 3, "in")
		migrateSend(w, "in", "b", 3, graph.Partition)
		b.restore(verbs.Negative, dir).says("decode the value", "--convert rows")
		plain := as("new", serde.String())
		plain.restore(verbs.Negative, dir).says("value was json", "--convert rows")
		plain.exits(verbs.Negative, "savepoint", "inspect", dir, "--rows", "rows").says("has other types")
		convert := func(code int, old, f any) outcome {
			b.Migrations = []migrate.Func{{Store: "rows", Old: old, Convert: f}}
			return b.restore(code, dir, "--convert", "rows")
		}
		upper := func(s string) (string, error) { return strings.ToUpper(s), nil }
		b.Migrations = []migrate.Func{{Store: "rows", Old: serde.JSON[string](), Convert: upper}}
		b.ok("savepoint", "restore", dir, "--convert", "rows").says("only --execute registers")
		convert(verbs.Negative, nil, nil).says("has no cli.ConvertValues")
		convert(verbs.Negative, serde.String(), upper).says("the serde that has written the rows")
		convert(verbs.Negative, serde.JSON[bool](), func(bool) (string, error) { return "", nil }).says("drop or misread")
		convert(verbs.Negative, serde.JSON[string](), strconv.Atoi).says("let it return string")
		convert(verbs.Negative, serde.JSON[string](), func(string) (string, error) { panic(errors.New("boom")) }).
			says(`row "0"`, "boom")
		convert(0, serde.JSON[string](), upper).says("converted, moved")
		migrateGives(w, b, "Ab")

		dir = b.savepoint()
		other, otherFake := registrytest.New()
		defer otherFake.Close()
		_, err := serde.Bind(w.T.Context(), jsonschema.For[bool](other), serde.Target{Topic: "unrelated", Use: serde.Owns})
		w.OK(err)
		as("far", jsonschema.For[string](other)).restore(verbs.Negative, dir).says("by the id 1, which has another schema")
		b = as("far", jsonschema.For[string](reg))
		b.restore(0, dir)
		migrateSend(w, "in", "c", 3, graph.Partition)
		migrateGives(w, b, "Abc")
	})
}

func TestMigrateRowsOutAndIn(t *testing.T) {
	t.Parallel()
	withSavedShop(t, func(w *apptest.World, s *savedShop) {
		dir, b, files := s.savepoint(), s.named("copy"), w.T.TempDir()
		file := func(store, content string) string {
			w.OK(os.WriteFile(filepath.Join(files, store), []byte(content), 0o600))
			return "--rows=" + store + "=" + filepath.Join(files, store)
		}
		b.restore(verbs.Negative, dir, file("totals", `{"key":"a","value":{}}`+"\n"+`{"key":"b","value":{"cent":1}}`)).
			says("line 2", "cent")
		b.restore(verbs.Negative, dir, file("total", "")).says("use one of")
		var args []string
		rows := make(map[string]string)
		for _, store := range []string{"plans", "totals", "hourly"} {
			rows[store] = s.ok("savepoint", "inspect", dir, "--rows", store).stdout
			args = append(args, file(store, "\ufeff"+strings.ReplaceAll(rows[store], "\n", "\r\n\r\n")))
		}
		b.restore(verbs.Negative, args...).says("--from events=earliest")
		b.restore(0, append(args, "--from", "Latest")...)
		dir = b.savepoint()
		for store, want := range rows {
			if got := b.ok("savepoint", "inspect", dir, "--rows", store).stdout; got != want || want == "" {
				t.Errorf("store %s: got\n%s\nwant\n%s", store, got, want)
			}
		}
		s.send(165, 220)
		s.finish(b)
	})
}
