package main

// Builds against earlier releases leave this file out: they have no extension, and no package cli.

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var (
	extended = flag.Bool("extended", false, "add the extension")
	stallAt  = flag.String("stall", "", "never finish the work of the moment with this name")
	gates    = flag.String("gates", "", "add the part with holds, whose slow calls wait for files in this directory")
	withLots = flag.Bool("lots", false, "add a grouped table with a TTL to that part")
	isLarge  = flag.Bool("large", false, "add stores whose results show every byte of their rows")
	stalls   atomic.Int64
)

func init() {
	additions = append(additions, func(b *topology.Builder, app string) {
		if *extended {
			everystate.Extend(b, app, stall)
		}
		if *gates != "" {
			addHolds(b, app)
		}
		if *isLarge {
			addLarge(b, app)
		}
	})
	verbs = func() {
		topics := flag.String("topics", "", "prefix of the inputs and the output")
		topicConfig := map[string]string{"segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"} // compacts early
		if slices.Contains(os.Args, "--payments") {                                                 // a recording needs every record
			topicConfig = map[string]string{"retention.ms": "-1"}
		}
		cli.Main(cli.Service{
			NoSideEffects: true,
			Config: kolk.Config{Workers: 1, Memory: 64 << 20, MinFreeDisk: 1, SessionTimeout: 6 * time.Second,
				InternalTopics: kolk.InternalTopics{Config: topicConfig}},
			Topology: func() (*topology.Topology, error) {
				b := everystate.Growing(*topics)
				if *withoutBase {
					b = topology.New()
				}
				for _, add := range additions {
					add(b, *topics)
				}
				return b.Build()
			},
		})
	}
}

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

	// 598abfd has no watermark here, so an order without a partner is late.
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
