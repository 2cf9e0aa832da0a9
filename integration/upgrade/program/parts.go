package main

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/everystate/formats"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var (
	withoutBase   = flag.Bool("without-base", false, "run only the parts that other flags add")
	isStrict      = flag.Bool("strict", false, "with -without-base, begin with NewStrict")
	isOrdered     = flag.Bool("ordered", false, "with -without-base, take records in order")
	extended      = flag.Bool("extended", false, "add the extension")
	stallAt       = flag.String("stall", "", "never finish the work of the moment with this name")
	withTables    = flag.Bool("tables", false, "add the part with grouped tables")
	withPayments  = flag.Bool("payments", false, "add the part on which scripts run commands")
	withTrades    = flag.Bool("trades", false, "with -without-base, add the part that takes records in order")
	tradesVersion = flag.String("trades-version", "", "an earlier version of that part")
	registryURL   = flag.String("registry", "", "add state in the formats of the schema registry at this URL")
	withSales     = flag.Bool("sales", false, "add a join and a count behind a repartition topic")
	gates         = flag.String("gates", "", "add the part with holds, whose slow calls wait for files in this directory")
	withLots      = flag.Bool("lots", false, "add a grouped table with a TTL to that part")
	tapesBuilder  = flag.String("tapes", "", "run only the part with timed inputs, with New, Ordered or NewStrict")
	isPublicRows  = flag.Bool("public-rows", false, "run only the part with a table behind a filter")
	isLarge       = flag.Bool("large", false, "add stores whose results show every byte of their rows")
)

// publicRows writes a filtered table to a topic. Main stores the table, to pass on its deletes.
func publicRows(app string) *topology.Builder {
	b := topology.NewStrict(time.Second)
	b.Stream(topology.NewTopic(app+".bids", serde.String(), serde.String())).
		FilterValues(func(v string) bool { return v == "public" }).ToTable("public", store.FiniteKeys(1000)).
		To(topology.NewTopic(app+".out", serde.String(), serde.String()))
	return b
}

// build returns the topology of the base b, with the parts that the flags choose.
func build(b *topology.Builder, app string) (*topology.Topology, error) {
	switch {
	case *tapesBuilder != "":
		return tapes(app).Build()
	case *isPublicRows:
		return publicRows(app).Build()
	case *isStrict:
		b = topology.NewStrict(everystate.TradesIdle)
	case *isOrdered || *withTrades:
		b = everystate.Ordered(0)
	case *withoutBase:
		b = everystate.Unordered()
	}
	if *registryURL != "" {
		reg, err := registry.New(*registryURL)
		if err != nil {
			return nil, err
		}
		formats.Add(b, app, reg)
		formats.AddOneOf(b, app, reg)
	}
	if *extended {
		everystate.Extend(b, app, stall)
	}
	if *withTables {
		everystate.AddTables(b, app)
	}
	if *withPayments {
		everystate.AddPayments(b, app, false)
	}
	if *withTrades {
		everystate.AddTrades(b, app, *tradesVersion)
	}
	if *withSales {
		addSales(b, app)
	}
	if *gates != "" {
		addHolds(b, app)
	}
	if *isLarge {
		addLarge(b, app)
	}
	return b.Build()
}

// addSales sends the price and the count of the article that is the value of an event.
func addSales(b *topology.Builder, app string) {
	topic := func(name string) topology.Topic[string, string] {
		return topology.NewTopic(app+"."+name, serde.String(), serde.String())
	}
	keys := store.FiniteKeys(100)
	sales := b.Stream(topic("events")).SelectKey(func(_, article string) string { return article }).Repartition("sales")
	sales.JoinTable(b.Table("prices", topic("prices"), keys), func(_, price string) string { return "price " + price }).
		To(topic("out"))
	sales.GroupByKey().Count("sold", keys).Stream().MapValues(func(n int64) string { return fmt.Sprint("count ", n) }).
		To(topic("out"))
}

var stalls atomic.Int64

// stall lets calls hang. Of other work, the first result takes so long that the step ends with it,
// and the second hangs.
func stall(ctx context.Context, at string) {
	switch {
	case at != *stallAt:
	case at == "calls":
		<-ctx.Done()
	case stalls.Add(1) == 1:
		<-time.After(3 * time.Second)
	default:
		fmt.Println("hangs")
		select {}
	}
}

// addHolds adds what holds results back while tasks move. No window has a grace.
func addHolds(b *topology.Builder, app string) {
	type stream = topology.Stream[string, string]
	topic := func(name string) topology.Topic[string, string] {
		return topology.NewTopic(app+"."+name, serde.String(), serde.String())
	}
	send := func(kind string, s stream) {
		s.SelectKey(func(k, _ string) string { return kind + " " + k }).To(topic("out"))
	}
	count := func(name string, s stream) {
		send(name, s.GroupByKey().Windowed(window.Tumbling(10*time.Second)).Count(name).Final().
			ByKey(func(k window.Key[string], n int64) string { return fmt.Sprint(k.Start().Unix()%10000, " ", n) }))
	}
	left := func(v string, _ *string) string { return v }
	// The result of a call is the key. Calls are in a task with a second input.
	calledAll := func(name string, s stream, t topology.Table[string, string]) stream {
		return s.LeftJoinTable(t, left).LookUpAsync(name+"-calls", topology.Calls{AtOnce: 100, Timeout: time.Hour}, call).
			SelectKey(func(_, _ string) string { return "all" }).Repartition(name + "-all")
	}
	keys := store.FiniteKeys(100)
	count("claims", calledAll("claims", b.Stream(topic("claims")), b.Table("customers", topic("customers"), keys)))

	// Bids come back to the sub-topology of their table.
	sellers := b.Table("sellers", topic("sellers"), keys)
	bids := calledAll("bids", b.Stream(topic("bids")), sellers)
	count("bids", bids)
	count("back", bids.SelectKey(func(_, key string) string { return key }).Repartition("back").
		LeftJoinTable(sellers, left))

	if *withLots {
		lots := b.Table("lots", topic("lots"), store.TTL(time.Hour)).
			GroupBy(func(_, v string) (string, string) { return v, v }).Count("lots-of", store.TTL(time.Hour))
		send("last-lots", lots.MapValues(func(n int64) string { return fmt.Sprint(n) }).Stream())
	}

	// An order that waits for its partner keeps its window open.
	count("orders", b.Stream(topic("orders")).
		LeftJoin("paid", b.Stream(topic("feed-1")), window.Within(30*time.Second), left))
}

// call returns the key. If the value begins with "slow", it first waits for a file of this name.
func call(ctx context.Context, key, value string) (string, error) {
	for strings.HasPrefix(value, "slow") {
		if _, err := os.Stat(filepath.Join(*gates, value)); err == nil {
			break
		}
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
	return key, nil
}

var largeRows = store.NewKeyValue("rows", serde.String(), serde.String(), store.FiniteKeys(1_000_000))

func checksum(v string) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(v))) }

// addLarge sends the checksum of the row that a record replaces, and that of its window's new row.
func addLarge(b *topology.Builder, app string) {
	in := b.Stream(topology.NewTopic(app+".events", serde.String(), serde.String()))
	out := topology.NewTopic(app+".out", serde.String(), serde.String())
	in.Process("replace", func() replace { return replace{} }, largeRows).Stream.To(out)
	in.GroupByKey().Windowed(window.Tumbling(time.Hour)).
		Reduce("windows", func(old, v string) string { return checksum(old) + v }).Stream().
		ByKey(func(_ window.Key[string], v string) string { return "window " + checksum(v) }).To(out)
}

// replace deletes a row for the value "-".
type replace struct{}

func (replace) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	rows := ctx.Store(largeRows)
	old, _ := rows.Get(r.Key)
	if r.Value == "-" {
		rows.Delete(r.Key)
	} else {
		rows.Put(r.Key, r.Value)
	}
	ctx.Forward(r.WithValue("row " + checksum(old)))
	return nil
}
