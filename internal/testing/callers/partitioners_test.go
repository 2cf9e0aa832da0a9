//go:build scenarios

package callers

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/plan"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

const (
	partitions = 4
	customers  = 80
)

// producer is another program. form makes a key from the number of a customer.
type producer struct {
	form      string
	partition func(key []byte, n int32) int32
}

var (
	java   = producer{"c%d", graph.Java.Partition}
	python = producer{"c%d", graph.Librdkafka.Partition}
	sarama = producer{"c%d", graph.Sarama.Partition}
	custom = producer{"c%d", func(key []byte, n int32) int32 { return int32(key[len(key)-1]) % n }}

	compactJSON = producer{`"c%d"`, graph.Java.Partition}
	spacedJSON  = producer{` "c%d"`, graph.Java.Partition}

	shopTopics = topics{"in": partitions, "side": partitions, "out": 1}
)

func customer(i int) string { return fmt.Sprint("c", i) }

// write sends a record for each of the first n customers, with the customer as its value.
func (w *world) write(p producer, topic string, n int) {
	w.SendN(n, func(i int) *kgo.Record {
		key := fmt.Appendf(nil, p.form, i)
		return &kgo.Record{Topic: topic, Key: key, Value: []byte(customer(i)), Partition: p.partition(key, partitions)}
	})
	w.Wait(time.Second)
}

func (w *world) plan() *plan.Plan {
	top, err := w.builder().Build()
	w.OK(err)
	p, err := plan.Make(w.T.Context(), admin.Config{Config: cluster.Config{Application: "app", Graph: graph.GraphOf(top),
		Brokers: w.Fake.ListenAddrs(), Kafka: []kgo.Opt{kgo.Dialer(w.Net.DialContext)}}}, false)
	w.OK(err)
	return p
}

// refused expects that plan and a start name the same remedy.
func (w *world) refused(remedy string) {
	w.T.Helper()
	refusals := w.plan().Refusals
	err := w.Start(w.builder(), w.Config("app")).Started()
	fault, ok := errors.AsType[*kolk.TopicError](err)
	if !ok || fault.Remedy != remedy+" (docs/keys.md)" || !slices.Equal(refusals, []string{fault.Error()}) {
		w.T.Fatalf("the start: %v\nplan: %q\nwant the remedy %q", err, refusals, remedy)
	}
}

func hasKeyNotice(a *apptest.Instance) bool {
	return slices.ContainsFunc(a.App.Health().Notices, func(n kolk.Notice) bool { return strings.Contains(n.Problem, "sampled keys") })
}

func joining(orders, rows input) func(*topology.Builder) table {
	return func(b *topology.Builder) table {
		t := b.Table("rows", rows, many)
		b.Stream(orders).JoinTable(t, both).To(topic("out"))
		return t.Store()
	}
}

func collecting(orders input) func(*topology.Builder) table {
	return func(b *topology.Builder) table {
		return b.Stream(orders).GroupByKey().Reduce("rows", many, both).Store()
	}
}

func TestQueriesAndSendFollowAnUndeclaredPartitioner(t *testing.T) {
	for _, p := range []producer{python, sarama} {
		for _, keys := range []int{6, customers} {
			inWorld(t, shopTopics, collecting(in), func(w *world) {
				a := w.start() // on an empty topic
				w.write(p, "in", keys)
				for i := range keys {
					key := customer(i)
					w.expect(a, "", key, key)
					w.expect(a, w.send(a, in, key, "sent"), key, key+"+sent")
					o, err := a.App.Store(w.rows).Owner(w.T.Context(), key)
					if want := p.partition([]byte(key), partitions); o.Partition != want {
						t.Errorf("%s is in partition %d, and Owner returns %d, %v", key, want, o.Partition, err)
					}
				}
				w.Wait(5 * time.Second)
				if found := w.plan(); hasKeyNotice(a) || len(found.Refusals) > 0 || strings.Contains(fmt.Sprint(found), "sampled") {
					t.Errorf("a right application has the notices %+v, and the plan %+v", a.App.Health().Notices, found)
				}
			})
		}
	}
}

func TestQueriesFindTheKeysOfAnUnknownPartitioner(t *testing.T) {
	inWorld(t, shopTopics, oneTable, func(w *world) {
		w.write(custom, "in", customers)
		a := w.start()
		w.Wait(5 * time.Second)
		for range 2 { // before the first sample, and after it
			for i := range customers {
				w.expect(a, "", customer(i), customer(i))
			}
			w.Wait(time.Second)
		}
		if !hasKeyNotice(a) {
			t.Error("no notice")
		}
	})
}

func TestMissingKeyNeedsOnlyItsOwnPartitionOnceTheHashIsKnown(t *testing.T) {
	for _, p := range []producer{java, python} {
		inWorld(t, shopTopics, collecting(in), func(w *world) {
			w.write(p, "in", customers)
			a, b := w.start(), w.start()
			w.Wait(15 * time.Second)
			var missing string
			for i := customers; missing == ""; i++ {
				o, err := a.App.Store(w.rows).Owner(w.T.Context(), customer(i))
				if w.OK(err); o.IsHere {
					missing = customer(i)
				}
			}
			b.Cable.Unplug()
			go b.Stop() // it closes its port, and cannot hand its tasks over
			w.Wait(time.Second)
			w.expect(a, "", missing, "")
			<-b.Ended()
		})
	}
}

func TestPartitionerIsRememberedWhenRetentionHasEmptiedTheInput(t *testing.T) {
	inWorld(t, shopTopics, collecting(in), func(w *world) {
		w.write(python, "in", customers)
		a := w.start()
		w.Wait(5 * time.Second)
		w.OK(a.Stop())
		ends, err := w.Admin.ListEndOffsets(w.T.Context(), "in")
		w.OK(err)
		_, err = w.Admin.DeleteRecords(w.T.Context(), ends.Offsets())
		w.OK(err)
		a = w.start()
		for i := range 10 {
			w.expect(a, w.send(a, in, customer(i), "sent"), customer(i), customer(i)+"+sent")
		}
	})
}

func TestSendWritesNothingWhileItsPartitionerCannotBeRead(t *testing.T) {
	inWorld(t, shopTopics, collecting(in), func(w *world) {
		w.write(python, "in", customers)
		a := w.start()
		w.Wait(5 * time.Second)
		w.OK(a.Stop())
		ends, err := w.Admin.ListEndOffsets(w.T.Context(), "in")
		w.OK(err)
		_, err = w.Admin.DeleteRecords(w.T.Context(), ends.Offsets())
		w.OK(err)
		a = w.start()
		outage := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Topic: "app-control-topic",
			Err: kerr.LeaderNotAvailable, Count: -1})
		if _, err := a.App.Send(w.T.Context(), in, customer(0), "lost"); err == nil {
			t.Error("Send has guessed a partition")
		}
		outage.Remove()
		for i := range 10 {
			w.expect(a, w.send(a, in, customer(i), "sent"), customer(i), customer(i)+"+sent")
		}
	})
}

func TestQueriesFindOldKeysIfTheirPartitionerCannotBeRead(t *testing.T) {
	inWorld(t, shopTopics, collecting(in), func(w *world) {
		w.write(python, "in", customers)
		a := w.start()
		w.Wait(5 * time.Second)
		w.OK(a.Stop())
		ends, err := w.Admin.ListEndOffsets(w.T.Context(), "in")
		w.OK(err)
		_, err = w.Admin.DeleteRecords(w.T.Context(), ends.Offsets())
		w.OK(err)
		w.SendAtOnce(&kgo.Record{Topic: "app-control-topic", Key: []byte("partitioner/in"), Value: []byte("unreadable")})
		w.write(producer{"new%d", graph.Sarama.Partition}, "in", customers)
		a = w.start()
		for range 2 { // before the first sample, and after it
			for i := range customers {
				w.expect(a, "", customer(i), customer(i))
			}
			w.Wait(5 * time.Second)
		}
	})
}

func TestInputsThatDoNotMeetAreRefusedBeforeAnyState(t *testing.T) {
	side := topic("side")
	jsonIn := topology.NewTopic("in", serde.JSON[string](), serde.String())
	jsonSide := topology.NewTopic("side", serde.JSON[string](), serde.String())
	foreign := func(rows input) func(*topology.Builder) table {
		return func(b *topology.Builder) table {
			t := b.Table("rows", rows, many)
			b.Table("orders", in, many).JoinForeign("fk", t, func(_, v string) (string, bool) { return v, true }, both).
				To(topic("out"))
			return t.Store()
		}
	}
	const (
		declareSide = "add .PartitionedAs(topology.Librdkafka) to the Topic of side"
		moveIn      = "add .Repartitioned() to the Topic of in"
		moveSide    = "add .Repartitioned() to the Topic of side"
	)
	declared := side.PartitionedAs(topology.Librdkafka)
	for name, c := range map[string]struct {
		orders        []producer
		rows          producer
		wrong, mended func(*topology.Builder) table
		remedy        string
	}{
		"table": {[]producer{java}, python, joining(in, side), joining(in.Repartitioned(), declared),
			declareSide + ", and " + moveIn},
		"stream":        {[]producer{sarama}, java, joining(in, side), joining(in.Repartitioned(), side), moveIn},
		"two producers": {[]producer{java, python}, java, joining(in, side), joining(in.Repartitioned(), side), moveIn},
		"repartitioned": {[]producer{java}, python, joining(in.Repartitioned(), side), joining(in.Repartitioned(), declared),
			declareSide},
		"wrong declaration": {[]producer{java}, java, joining(in.Repartitioned(), declared),
			joining(in.Repartitioned(), side), "remove PartitionedAs from the Topic of side"},
		"foreign key": {[]producer{java}, python, foreign(side), foreign(declared), declareSide},
		"bytes": {[]producer{compactJSON}, spacedJSON, joining(jsonIn, jsonSide),
			joining(jsonIn, jsonSide.Repartitioned()), moveSide},
		"bytes of a foreign key": {[]producer{java}, spacedJSON, foreign(jsonSide), foreign(jsonSide.Repartitioned()),
			moveSide},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, shopTopics, c.wrong, func(w *world) {
				w.write(c.rows, "side", customers)
				for _, p := range c.orders {
					w.write(p, "in", customers)
				}
				w.refused(c.remedy)
				if n := len(w.Read("out")) + len(w.Read("app-rows-changelog")); n > 0 {
					t.Errorf("%d records were written", n)
				}
				w.declare = c.mended
				a := w.start()
				w.Wait(5 * time.Second)
				if got, want := len(w.Read("out")), customers*len(c.orders); got != want || hasKeyNotice(a) {
					t.Errorf("%d of %d orders are joined; notices: %+v", got, want, a.App.Health().Notices)
				}
			})
		})
	}
}

func TestKeysOfSortedInputsAreSampledBeforeTheirSortingTopics(t *testing.T) {
	for isRefused, orders := range map[bool]producer{false: python, true: java} {
		inWorld(t, shopTopics, nil, func(w *world) {
			w.write(python, "side", customers)
			w.write(orders, "in", customers)
			b := topology.New()
			w.rows = joining(in.TimedByTimestamp(), topic("side").TimedByTimestamp())(b)
			a := w.Start(b, w.Config("app"))
			if err := a.Started(); isRefused {
				if !says(err, "add .Repartitioned() to the Topic of in") {
					t.Errorf("two clients: %v", err)
				}
				return
			}
			w.Wait(10 * time.Second)
			for i := range customers {
				w.expect(a, "", customer(i), customer(i))
			}
			if got := len(w.Read("out")); got != customers || len(w.Read("app-in-sorted-repartition")) == 0 || hasKeyNotice(a) {
				t.Errorf("%d orders are joined; notices: %+v", got, a.App.Health().Notices)
			}
		})
	}
}

func TestSamplesThatProveNothingStopNobody(t *testing.T) {
	for name, c := range map[string]struct {
		write      func(w *world)
		isAllRight bool
	}{
		"one client": {func(w *world) {
			w.write(python, "side", customers)
			w.write(python, "in", customers)
		}, true},
		"a partitioner of their own": {func(w *world) {
			w.write(custom, "side", customers)
			w.write(custom, "in", customers)
		}, true},
		"a table that was written again": {func(w *world) {
			w.write(python, "side", customers)
			w.write(java, "side", customers)
			w.write(java, "in", customers)
		}, true},
		"records that were sent by hand": {func(w *world) {
			w.write(java, "side", customers)
			w.write(java, "in", customers)
			w.write(python, "in", 10)
		}, false},
		"few rows": {func(w *world) {
			w.write(python, "side", 10)
			w.write(java, "in", customers)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, shopTopics, joining(in, topic("side")), func(w *world) {
				c.write(w)
				refusals, a := w.plan().Refusals, w.start()
				w.Wait(5 * time.Second)
				if got := len(w.Read("out")); c.isAllRight && got != customers || len(refusals) > 0 {
					t.Errorf("%d orders are joined; plan refuses %q", got, refusals)
				}
				if got, want := hasKeyNotice(a), name != "one client"; got != want {
					t.Errorf("has a notice: %v, want %v", got, want)
				}
				w.OK(a.Stop())
			})
		})
	}
}

func TestInputsThatFillAfterTheStartStopTheInstance(t *testing.T) {
	inWorld(t, shopTopics, joining(in, topic("side")), func(w *world) {
		a := w.start()
		w.write(python, "side", customers)
		w.Wait(5 * time.Second)
		w.OK(a.Stop())
		a = w.start() // no task of it sees a row arrive
		w.write(java, "in", customers)
		began := time.Now()
		if err := a.Failed(); !says(err, "add .Repartitioned() to the Topic of in") || time.Since(began) > 10*time.Second {
			t.Fatalf("after %v: %v", time.Since(began), err)
		}
		w.write(java, "in", customers) // the producer goes on
		w.refused("add .PartitionedAs(topology.Librdkafka) to the Topic of side, and add .Repartitioned() to the Topic of in")

		w.declare = joining(in.Repartitioned(), topic("side").PartitionedAs(topology.Librdkafka))
		before := len(w.Read("out"))
		w.start()
		w.Wait(5 * time.Second)
		if got := len(w.Read("out")) - before; got != customers {
			t.Errorf("the stored rows have met %d orders", got)
		}
	})
}

func TestSecondClientOfAnAggregatedTopicIsRefused(t *testing.T) {
	inWorld(t, shopTopics, collecting(in), func(w *world) {
		w.write(python, "in", customers)
		a := w.start()
		w.Wait(5 * time.Second)
		w.OK(a.Stop())
		w.write(java, "in", customers)
		w.refused("add .Repartitioned() to the Topic of in")

		w.declare = func(b *topology.Builder) table {
			return b.Stream(in).RepartitionAs("in", topology.Librdkafka).GroupByKey().Reduce("rows", many, both).Store()
		}
		a = w.start()
		w.Wait(5 * time.Second)
		for i := range customers {
			w.expect(a, "", customer(i), both(customer(i), customer(i)))
		}
	})
}

func TestTwoClientsWithTheirOwnKeysAreAggregated(t *testing.T) {
	inWorld(t, shopTopics, collecting(in), func(w *world) {
		w.write(python, "in", customers)
		w.write(producer{"d%d", java.partition}, "in", customers)
		a := w.start()
		w.Wait(5 * time.Second)
		for i := range customers {
			w.expect(a, "", customer(i), customer(i))
			w.expect(a, "", fmt.Sprint("d", i), customer(i))
		}
	})
}

func TestProcessedRecordsOfAScriptRefuseNoStart(t *testing.T) {
	for name, declare := range map[string]func(*topology.Builder) table{
		"join": joining(in, topic("side")),
		"aggregation": func(b *topology.Builder) table {
			b.Stream(in).To(topic("out"))
			return collecting(in)(b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, shopTopics, declare, func(w *world) {
				w.write(java, "side", customers)
				w.write(java, "in", customers)
				a := w.start()
				w.Wait(5 * time.Second)
				w.write(python, "in", customers)
				if err := a.Failed(); !says(err, "add .Repartitioned() to the Topic of in") {
					t.Fatalf("the script has run: %v", err)
				}
				refusals, before := w.plan().Refusals, len(w.Read("out"))
				a = w.start()
				w.write(java, "in", customers)
				w.write(python, "in", 3) // makes the instance take another sample
				w.Wait(15 * time.Second)
				if got := len(w.Read("out")) - before; got < customers || len(refusals) > 0 {
					t.Errorf("%d new results; plan refuses %q", got, refusals)
				}
				w.OK(a.Stop())
			})
		})
	}
}

func TestRecordsBeforeTheStartPositionRefuseNoStart(t *testing.T) {
	inWorld(t, shopTopics, func(b *topology.Builder) table {
		t := b.Table("rows", topic("side"), many)
		b.Stream(in, topology.From(topology.Latest)).JoinTable(t, both).To(topic("out"))
		return t.Store()
	}, func(w *world) {
		w.write(java, "side", customers)
		w.write(python, "in", customers)
		a := w.start()
		w.Wait(5 * time.Second)
		w.write(java, "in", customers)
		w.Wait(15 * time.Second)
		if got := len(w.Read("out")); got != customers {
			t.Errorf("%d orders are joined", got)
		}
		w.OK(a.Stop())
	})
}

func TestMergedTopicsOfTwoClientsAreRefusedOnlyForSharedKeys(t *testing.T) {
	side := topic("side")
	merged := func(b *topology.Builder) topology.Stream[string, string] { return b.Stream(in).Merge(b.Stream(side)) }
	for name, declare := range map[string]func(*topology.Builder) table{
		"aggregation": func(b *topology.Builder) table { return merged(b).GroupByKey().Reduce("rows", many, both).Store() },
		"ToTable":     func(b *topology.Builder) table { return merged(b).ToTable("rows", many).Store() },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, shopTopics, declare, func(w *world) {
				w.write(python, "side", customers)
				w.write(producer{"d%d", java.partition}, "in", customers)
				a := w.start()
				w.Wait(5 * time.Second)
				for i := range customers {
					w.expect(a, "", customer(i), customer(i))
					w.expect(a, "", fmt.Sprint("d", i), customer(i))
				}
				for i := range 10 {
					w.send(a, side, customer(i), "sent")
				}
				for _, r := range w.Read("side") {
					if want := python.partition(r.Key, partitions); r.Partition != want {
						t.Errorf("%s=%s is in partition %d, want %d", r.Key, r.Value, r.Partition, want)
					}
				}
				w.OK(a.Stop())
			})
			inWorld(t, shopTopics, declare, func(w *world) {
				w.write(python, "side", customers)
				w.write(java, "in", customers)
				w.refused("add .Repartitioned() to the Topic of side")
			})
		})
	}
}

func TestStrayRecordDoesNotReplaceAProvenPartitioner(t *testing.T) {
	for _, c := range []struct{ usual, stray producer }{{python, java}, {java, python}} {
		inWorld(t, shopTopics, collecting(in), func(w *world) {
			w.write(c.usual, "in", customers)
			a := w.start()
			w.Wait(5 * time.Second)
			ends, err := w.Admin.ListEndOffsets(w.T.Context(), "in")
			w.OK(err)
			_, err = w.Admin.DeleteRecords(w.T.Context(), ends.Offsets())
			w.OK(err)
			w.write(producer{"stray%d", c.stray.partition}, "in", 3)
			w.Wait(time.Minute)
			w.expect(a, "", "missing", "") // begins a sample
			w.Wait(time.Second)
			for i := range 10 {
				w.expect(a, w.send(a, in, customer(i), "sent"), customer(i), customer(i)+"+sent")
			}
		})
	}
}

func TestStrayRecordAfterARestartDoesNotMoveTheKeysOfSend(t *testing.T) {
	inWorld(t, shopTopics, collecting(in), func(w *world) {
		w.write(java, "in", customers)
		a := w.start()
		w.send(a, in, customer(customers-1), "sent")
		w.Wait(time.Minute)
		w.OK(a.Stop())
		ends, err := w.Admin.ListEndOffsets(w.T.Context(), "in")
		w.OK(err)
		_, err = w.Admin.DeleteRecords(w.T.Context(), ends.Offsets())
		w.OK(err)
		w.write(producer{"stray%d", python.partition}, "in", 3)
		a = w.start()
		for i := range 10 {
			w.expect(a, w.send(a, in, customer(i), "sent"), customer(i), customer(i)+"+sent")
		}
	})
}
