//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// A sale, as three versions of its producer write it.
type (
	sale1 struct {
		Shop  string `avro:"shop"`
		Cents int32  `avro:"cents"`
	}
	sale2 struct { // wider, with a new field
		Shop     string `avro:"shop"`
		Cents    int64  `avro:"cents"`
		Currency string `avro:"currency,default=EUR"`
	}
	sale3 struct { // renamed, in another order, without the new field
		Amount int64   `avro:"amount,alias=cents"`
		Shop   string  `avro:"shop"`
		Note   *string `avro:"note"`
	}
)

// What two versions of the application read and keep.
type (
	soldBefore struct {
		Shop  string `avro:"shop"`
		Cents int64  `avro:"cents"`
	}
	sumBefore struct {
		Cents int64 `avro:"cents"`
	}
	sum struct {
		Cents int64 `avro:"cents"`
		Sales int64 `avro:"sales,default=0"`
	}
	shop struct {
		City string `avro:"city"`
	}
)

// avroRecord makes a record with the schema of the value's type, which is registered if it is new.
func avroRecord[V any](w *World, reg *registry.Registry, topic, key string, v V, at time.Time) *kgo.Record {
	w.T.Helper()
	r, err := topology.NewTopic(topic, serde.String(), avro.For[V](reg, registry.AutoRegister())).Record(key, v)
	if err != nil {
		w.T.Fatal(err)
	}
	r.Timestamp = at
	return r
}

func produceAvro[V any](w *World, reg *registry.Registry, topic, key string, v V, at time.Time) {
	w.T.Helper()
	if err := w.Client.ProduceSync(w.T.Context(), avroRecord(w, reg, topic, key, v, at)).FirstErr(); err != nil {
		w.T.Fatal(err)
	}
}

var (
	hours  = window.Tumbling(time.Hour).Grace(1000 * time.Hour)
	cities = topology.NewTopic("cities", serde.String(), serde.String())
)

// hourlySums adds up sales by shop and hour, and names the city of each.
func hourlySums[S, A any](reg *registry.Registry, shopOf func(S) string, centsOf func(S) int64,
	add func(string, S, A) A) *topology.Builder {
	b := topology.NewUnordered()
	shops := b.Table("shops", topology.NewTopic("shops", serde.String(), avro.For[shop](reg)), few)
	byShop := b.Stream(topology.NewTopic("sales", serde.String(), avro.For[S](reg))).
		Map(func(_ string, s S) (string, S) { return shopOf(s), s }).Repartition("by-shop")
	byShop.JoinTable(shops, func(s S, at shop) string { return fmt.Sprint(at.City, " ", centsOf(s)) }).To(cities)
	byShop.GroupByKey().Windowed(hours).Aggregate("sums", avro.For[A](reg), add).
		To(topology.NewTopic("sums", window.KeySerde(serde.String(), hours), avro.For[A](reg, registry.AutoRegister())))
	return b
}

func hourlyBefore(reg *registry.Registry) *topology.Builder {
	return hourlySums(reg, func(s soldBefore) string { return s.Shop }, func(s soldBefore) int64 { return s.Cents },
		func(_ string, s soldBefore, a sumBefore) sumBefore { return sumBefore{a.Cents + s.Cents} })
}

func hourlyNow(reg *registry.Registry) *topology.Builder {
	return hourlySums(reg, func(s sale3) string { return s.Shop }, func(s sale3) int64 { return s.Amount },
		func(_ string, s sale3, a sum) sum { return sum{a.Cents + s.Amount, a.Sales + 1} })
}

// The producer goes to versions 2 and 3 of its schema, and the application to another type of its
// state, while instances are killed, some with their disk. The results are those of a plain loop.
func TestSchemasEvolveWhileTheApplicationRuns(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"sales": 2, "shops": 2, "cities": 1, "sums": 1}, func(w *World) {
		reg, _ := registrytest.New()
		names := []string{"a", "b", "c"}
		for _, name := range names {
			produceAvro(w, reg, "shops", name, shop{"city of " + name}, time.UnixMilli(1_700_000_000_000))
		}
		wantSums, wantCities, sent := make(map[string]int64), make(map[string]int), int64(0)
		send := func(version int) {
			for i := range int64(30) {
				name, cents, at := names[i%3], 100*sent+i, time.UnixMilli(1_700_000_000_000+sent*600_000)
				sent++
				switch version {
				case 1:
					produceAvro(w, reg, "sales", fmt.Sprint(i), sale1{name, int32(cents)}, at)
				case 2:
					produceAvro(w, reg, "sales", fmt.Sprint(i), sale2{name, cents, "CHF"}, at)
				case 3:
					produceAvro(w, reg, "sales", fmt.Sprint(i), sale3{Amount: cents, Shop: name}, at)
				}
				wantSums[name+at.Truncate(time.Hour).UTC().Format(" 02 15h")] += cents
				wantCities[fmt.Sprintf("city of %s %d", name, cents)]++
			}
		}
		c := w.Config("app")
		run := func(b *topology.Builder, versions ...int) *Instance {
			r := w.Start(b, c).Ready()
			for _, v := range versions {
				send(v)
			}
			w.Settled("app", "sales", "shops", "app-by-shop-repartition")
			return r
		}
		send(1)
		r := run(hourlyBefore(reg), 1, 2)
		send(2)
		r.Cable.Unplug() // killed, with what is not committed
		c = w.Config("app")
		r = run(hourlyBefore(reg), 2, 1)
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		r = run(hourlyNow(reg), 2, 3)
		send(3)
		r.Cable.Unplug()
		_ = r.Stop()              // which cannot commit, and lets go of the disk
		run(hourlyNow(reg), 1, 3) // with the same disk

		gotSums, gotCities := make(map[string]int64), make(map[string]int)
		results := topology.NewTopic("sums", window.KeySerde(serde.String(), hours), avro.For[sum](reg))
		for _, rec := range w.Read("sums") {
			k, v, err := results.Decode(rec)
			if err != nil {
				t.Fatal(err)
			}
			gotSums[k.Key+k.Start().UTC().Format(" 02 15h")] = v.Cents
		}
		for _, v := range w.values("cities") {
			gotCities[v]++
		}
		if d := cmp.Diff(wantSums, gotSums); d != "" {
			t.Errorf("sums: %s", d)
		}
		if d := cmp.Diff(wantCities, gotCities); d != "" {
			t.Errorf("cities: %s", d)
		}
		ids := make(map[byte]int) // the changelog keeps the schema of each version
		for _, rec := range w.Read("app-sums-changelog") {
			if rec.Value != nil {
				ids[rec.Value[4]]++
			}
		}
		if len(ids) != 2 {
			t.Errorf("ids of schemas in the changelog: %v", ids)
		}
	})
}

func keepSums[A any](reg *registry.Registry, opts ...topology.StateOption) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("sales", serde.String(), avro.For[sale1](reg))).GroupByKey().
		Aggregate("sums", avro.For[A](reg), few, func(_ string, _ sale1, a A) A { return a }, opts...).
		To(topology.NewTopic("sums", serde.String(), avro.For[A](reg, registry.AutoRegister())))
	return b
}

// A type of the state that cannot read what an earlier version wrote is refused before the instance
// joins, and a new version of the store begins empty.
func TestStateOfAnIncompatibleSchemaIsRefused(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"sales": 1, "sums": 1}, func(w *World) {
		type newSum struct {
			Cents int64  `avro:"cents"`
			Shop  string `avro:"shop"`
		}
		reg, fake := registrytest.New()
		produceAvro(w, reg, "sales", "k", sale1{"a", 1}, time.UnixMilli(1_700_000_000_000))
		c := w.Config("app")
		r := w.Start(keepSums[sumBefore](reg), c).Ready()
		w.Settled("app", "sales")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		err := w.Start(keepSums[newSum](reg), c).Failed()
		m, ok := errors.AsType[*registry.MismatchError](err)
		if !ok || m.Topic != "app-sums-changelog" || !strings.Contains(err.Error(), "field shop") ||
			!strings.Contains(err.Error(), "store.Version") {
			t.Fatalf("error %v", err)
		}
		if v, ok := fake.GetSchema("app-sums-changelog-value", 2); ok {
			t.Errorf("the refused schema was registered: %+v", v)
		}
		w.Start(keepSums[newSum](reg, store.Version(2)), c).Ready()
	})
}

// A wrong schema is an error of Run.
func TestInputOfAnotherSchemaIsRefused(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"sales": 1, "sums": 1}, func(w *World) {
		reg, fake := registrytest.New()
		fake.SeedSchema("sales-value", 1, 1,
			sr.Schema{Schema: `{"type":"record","name":"sale","fields":[{"name":"shop","type":"string"}]}`})
		err := w.Start(keepSums[sum](reg), w.Config("app")).Failed()
		for _, part := range []string{"topic sales", "subject sales-value", "field cents",
			`{"name":"shop","type":"string"}`} {
			if err == nil || !strings.Contains(err.Error(), part) {
				t.Errorf("error %v lacks %q", err, part)
			}
		}
	})
}

// A registry that is away holds back only tasks that meet an unknown schema. No record is skipped
// for it, whatever the policy says. An id that the registry does not know is a bad record.
func TestRecordsWaitForTheRegistry(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"sales": 2, "cities": 1, "dead": 1}, func(w *World) {
		reg, fake := registrytest.New()
		b := topology.NewUnordered()
		b.Stream(topology.NewTopic("sales", serde.String(), avro.For[soldBefore](reg)),
			topology.OnError(topology.DeadLetter("dead"))).
			MapValues(func(s soldBefore) string { return fmt.Sprint(s.Shop, s.Cents) }).To(cities)
		keys := []string{"", ""} // by partition
		for _, k := range []string{"a", "b", "c", "d", "e", "f"} {
			keys[byJava(k, 2)] = k
		}
		at := time.UnixMilli(1_700_000_000_000)
		produceAvro(w, reg, "sales", keys[0], sale1{"x", 1}, at)
		r := w.Start(b, w.Config("app")).Ready()
		w.Settled("app", "sales")

		producer := registrytest.Connect(fake)
		later := []*kgo.Record{
			avroRecord(w, producer, "sales", keys[0], sale2{"x", 2, "EUR"}, at), // of a schema that the application has not seen
			avroRecord(w, producer, "sales", keys[0], sale1{"x", 3}, at),
			avroRecord(w, producer, "sales", keys[1], sale1{"y", 4}, at),
		}
		fake.Intercept(func(rw http.ResponseWriter, _ *http.Request) bool {
			http.Error(rw, "down", http.StatusServiceUnavailable)
			return true
		})
		if err := w.Client.ProduceSync(w.T.Context(), later...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		w.Wait(time.Minute)
		w.Same("results", w.tally("cities"), map[string]int64{"x1": 1, "y4": 1})
		h := r.App.Health()
		if !slices.ContainsFunc(h.Notices, func(n kolk.Notice) bool {
			return strings.Contains(n.Problem, "503") && strings.Contains(n.Remedy, "registry")
		}) {
			t.Errorf("notices %+v", h.Notices)
		}
		fake.ClearInterceptors()
		w.Settled("app", "sales")
		w.Same("results", w.tally("cities"), map[string]int64{"x1": 1, "y4": 1, "x2": 1, "x3": 1})
		if h := r.App.Health(); len(h.Notices) > 0 {
			t.Errorf("notices %+v", h.Notices)
		}
		w.produce("sales", []byte(keys[0]), []byte("\x00\x00\x00\x00\x63\x00"), at.UnixMilli())
		w.Settled("app", "sales")
		if got := w.Read("dead"); len(got) != 1 || !strings.Contains(fmt.Sprintf("%s", got[0].Headers), "schema 99") {
			t.Errorf("dead letters %v", got)
		}
	})
}

// Registries in the cloud limit the requests of a client. A large topology starts nevertheless,
// step by step.
func TestRegistryThatLimitsRequests(t *testing.T) {
	t.Parallel()
	topics := map[string]int32{"cities": 1}
	for i := range 12 {
		topics[fmt.Sprint("sales", i)] = 1
	}
	Run(t, topics, func(w *World) {
		reg, fake := registrytest.New()
		b := topology.NewUnordered()
		for i := range 12 {
			b.Stream(topology.NewTopic(fmt.Sprint("sales", i), serde.String(), avro.For[sale1](reg))).
				MapValues(func(s sale1) string { return s.Shop }).To(cities)
		}
		var (
			mu     sync.Mutex
			second time.Time
			taken  int
		)
		fake.Intercept(func(rw http.ResponseWriter, _ *http.Request) bool {
			mu.Lock()
			defer mu.Unlock()
			if now := time.Now().Truncate(time.Second); now != second {
				second, taken = now, 0
			}
			if taken++; taken > 5 {
				rw.WriteHeader(http.StatusTooManyRequests)
			}
			return taken > 5
		})
		w.Start(b, w.Config("app")).Ready()
	})
}

// tally counts the values in a topic.
func (w *World) tally(topic string) map[string]int64 {
	out := make(map[string]int64)
	for _, v := range w.values(topic) {
		out[v]++
	}
	return out
}

// Equal keys that were written with two schemas are two keys, until the stream is partitioned anew
// by them.
func TestKeysOfTwoSchemas(t *testing.T) {
	t.Parallel()
	type id struct {
		ID string `avro:"id"`
	}
	Run(t, map[string]int32{"sales": 4, "totals": 1}, func(w *World) {
		reg, fake := registrytest.New()
		schema := `{"type":"record","name":"id","fields":[{"name":"id","type":"string"%s}]}`
		fake.SeedSchema("sales-key", 1, 1, sr.Schema{Schema: fmt.Sprintf(schema, "")})
		fake.SeedSchema("sales-key", 2, 2, sr.Schema{Schema: fmt.Sprintf(schema, `,"default":"x"`)})
		key := avro.For[id](reg)
		b := topology.NewUnordered()
		b.Stream(topology.NewTopic("sales", key, serde.String())).Repartition("by-id").GroupByKey().Count("counts", few).
			Stream().Map(func(k id, n int64) (string, int64) { return k.ID, n }).To(totals)
		for _, k := range []string{"a", "b", "c"} {
			for schema := range byte(2) {
				w.produce("sales", append([]byte{0, 0, 0, 0, schema + 1, 2}, k...), []byte("v"), 1_700_000_000_000)
			}
		}
		w.Start(b, w.Config("app")).Ready()
		w.Settled("app", "sales", "app-by-id-repartition")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 2, "b": 2, "c": 2})
		partitions := make(map[string]map[int32]bool)
		for _, r := range w.Read("sales") {
			k := string(r.Key[6:])
			if partitions[k] == nil {
				partitions[k] = make(map[int32]bool)
			}
			partitions[k][r.Partition] = true
		}
		if !slices.ContainsFunc(slices.Collect(maps.Values(partitions)), func(m map[int32]bool) bool { return len(m) == 2 }) {
			t.Error("no key is in two partitions, so the test shows nothing")
		}
	})
}
