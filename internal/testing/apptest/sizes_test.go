//go:build scenarios

package apptest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sendValues produces records of any size to partition 0 of words, each in a batch of its own.
func (w *World) sendValues(values ...[]byte) {
	w.T.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(10<<20), kgo.ProducerLinger(0))
	w.OK(err)
	defer cl.Close()
	for _, v := range values {
		w.OK(cl.ProduceSync(w.T.Context(), &kgo.Record{Topic: "words", Key: []byte("k"), Value: v}).FirstErr())
	}
}

func (w *World) hasBytes(topic string, want ...[]byte) {
	w.T.Helper()
	got := w.Read(topic)
	if !slices.EqualFunc(got, want, func(r *kgo.Record, v []byte) bool { return bytes.Equal(r.Value, v) }) {
		w.T.Errorf("%s has %d records, which are not the %d that were sent", topic, len(got), len(want))
	}
}

func TestRecordThatFitsOnlyCompressedIsPassedOn(t *testing.T) {
	t.Parallel()
	text := bytes.Repeat([]byte("abc "), 100_000)
	for name, opts := range map[string][]kgo.Opt{"no setting": nil, "a higher": {cluster.MaxRequestSize(5_000_000)},
		"a lower": {cluster.MaxRequestSize(50_000)}} {
		t.Run(name, func(t *testing.T) {
			Run(t, nil, func(w *World) {
				w.Create("words", 1, "max.message.bytes", "1000000")
				w.Create("texts", 1, "max.message.bytes", "100000")
				part := slices.Collect(slices.Chunk(noise(240_000), 60_000)) // two are too much for a batch
				w.sendValues(part[0], text, part[1], part[2], noise(150_000), text, part[3])
				b, c := topology.NewUnordered(), w.Config("app")
				b.Stream(words).To(texts, topology.OnError(topology.Skip))
				c.Kafka = opts
				w.Start(b, c)
				w.Settled("app", "words")
				w.hasBytes("texts", part[0], text, part[1], part[2], text, part[3])
			})
		})
	}
}

func TestOutageBetweenLargeRecordsDropsNone(t *testing.T) {
	t.Parallel()
	for _, g := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		Run(t, map[string]int32{"words": 1}, func(w *World) {
			w.Create("texts", 1, "max.message.bytes", "100000")
			text := bytes.Repeat([]byte("abc "), 100_000)
			b, c := topology.NewUnordered(), w.Config("app")
			b.Stream(words).To(texts, topology.OnError(topology.Skip))
			c.Guarantee = g
			r := w.Start(b, c)
			w.sendValues(text)
			w.Settled("app", "words")
			until := time.Now().Add(3 * time.Minute)
			w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: "texts", Err: kerr.NotEnoughReplicas, Count: -1,
				When: func(kmsg.Request) bool { return time.Now().Before(until) }})
			parts := slices.Collect(slices.Chunk(noise(480_000), 60_000))
			w.sendValues(parts...)
			w.Settled("app", "words")
			w.OK(r.Stop())
			if g == kolk.ExactlyOnce {
				w.hasBytes("texts", append([][]byte{text}, parts...)...)
			}
			got := w.Read("texts")
			for i, part := range parts {
				if !slices.ContainsFunc(got, func(r *kgo.Record) bool { return bytes.Equal(r.Value, part) }) {
					t.Errorf("%v: record %d is missing", g, i)
				}
			}
		})
	}
}

// onRecord is a hook that sees each record that a client is given.
type onRecord func(*kgo.Record)

func (f onRecord) OnProduceRecordBuffered(r *kgo.Record) { f(r) }

func TestWorkerThatLosesItsTaskBetweenFullBatchesWritesNoStaleState(t *testing.T) {
	t.Parallel()
	Run(t, nil, func(w *World) {
		w.Create("words", 1, "max.message.bytes", "2000000") // so the changelog takes a full batch
		start := func(hook onRecord) *Instance {
			b, c := topology.NewUnordered(), w.Config("app")
			b.Stream(words).GroupByKey().Reduce("last", store.FiniteKeys(10), func(_, v string) string { return v })
			c.Guarantee, c.Kafka = kolk.AtLeastOnce, []kgo.Opt{cluster.MaxRequestSize(300_000), kgo.WithHooks(hook)}
			return w.Start(b, c)
		}
		var zombie atomic.Pointer[Instance]
		cut := sync.OnceFunc(func() { zombie.Load().Cable.Unplug() })
		zombie.Store(start(func(r *kgo.Record) {
			if len(r.Value) == 100_000 { // the commit has begun to write the changelog
				cut()
			}
		}).Ready())
		text := bytes.Repeat([]byte("abc "), 100_000)
		w.sendValues(text) // from now on the worker waits after each full batch
		w.Settled("app", "words")
		w.hasBytes("app-last-changelog", text)
		var old []*kgo.Record
		for _, key := range "abcde" {
			old = append(old, &kgo.Record{Topic: "words", Key: []byte{byte(key)}, Value: noise(100_000)})
		}
		w.SendAtOnce(old...)
		w.Wait(35 * time.Second)
		w.Send("words", "a=new", "b=new", "c=new", "d=new", "e=new")
		start(func(*kgo.Record) {})
		w.Settled("app", "words")
		before := len(w.Read("app-last-changelog"))
		zombie.Load().Cable.Plug()
		w.Wait(time.Minute)
		if after := len(w.Read("app-last-changelog")); before != 6 || after != before {
			t.Errorf("the changelog had %d records, and has %d after the former owner is back", before, after)
		}
	})
}

// cutRequestsAbove closes the connection of a larger Produce request, as a proxy may.
func (w *World) cutRequestsAbove(bytes int) {
	w.Fake.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		if len(req.AppendTo(nil)) > bytes {
			return nil, errors.New("too large"), true
		}
		return nil, nil, false
	})
}

func TestRecordAboveTheLimitIsNotSentToAServiceThatClosesTheConnection(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		option kgo.Opt
		limit  string
	}{
		"no compression":                   {kgo.ProducerBatchCompression(kgo.NoCompression()), "300000"},
		"lz4":                              {kgo.ProducerBatchCompression(kgo.Lz4Compression()), "300000"},
		"max.request.size":                 {cluster.MaxRequestSize(300_000), "300000"},
		"max.request.size below the topic": {cluster.MaxRequestSize(300_000), "500000"},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, nil, func(w *World) {
				w.Create("words", 1, "max.message.bytes", "1000000")
				w.Create("texts", 1, "max.message.bytes", test.limit)
				w.sendValues([]byte("small"), append(noise(400_000), make([]byte, 200_000)...), []byte("after"))
				w.cutRequestsAbove(301_000)
				b, c := topology.NewUnordered(), w.Config("app")
				b.Stream(words).To(texts, topology.OnError(topology.Skip))
				c.Kafka = []kgo.Opt{test.option}
				w.Start(b, c)
				w.Wait(time.Minute)
				w.hasBytes("texts", []byte("small"), []byte("after"))
			})
		})
	}
}

func TestFailedCommitsNameARecordAboveMaxRequestSize(t *testing.T) {
	t.Parallel()
	Run(t, nil, func(w *World) {
		w.Create("words", 1, "max.message.bytes", "1000000")
		w.Create("texts", 1, "max.message.bytes", "1000000")
		w.sendValues(noise(400_000), []byte("after"))
		w.cutRequestsAbove(301_000)
		c := w.Config("app")
		c.Kafka, c.OnProduceError = []kgo.Opt{cluster.MaxRequestSize(300_000)}, topology.Skip
		r := w.Start(copyingFrom(topology.Earliest), c)
		hasRemedy := func(n kolk.Notice) bool { return strings.Contains(n.Remedy, "max.message.bytes to 300000") }
		if !w.Until(5*time.Minute, func() bool { return slices.ContainsFunc(r.App.Health().Notices, hasRemedy) }) {
			t.Fatalf("notices: %v", r.App.Health().Notices)
		}
		_ = r.Stop() // its last commit fails
		w.set("texts", "max.message.bytes", "300000")
		w.Start(copyingFrom(topology.Earliest), c)
		w.Settled("app", "words")
		w.hasBytes("texts", []byte("after"))
	})
}

func TestRaisedLimitCountsWithoutARestart(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		w.Create("texts", 1, "max.message.bytes", "100000")
		c, large := w.Config("app"), noise(150_000)
		c.OnProduceError = topology.Skip
		w.sendValues(large)
		w.Start(copyingFrom(topology.Earliest), c)
		w.Settled("app", "words")
		w.set("texts", "max.message.bytes", "200000")
		w.Wait(10 * time.Second)
		w.sendValues(large)
		w.Settled("app", "words")
		w.hasBytes("texts", large)
	})
}

func TestPolicyAppliesToARecordThatIsTooLargeForARepartitionTopic(t *testing.T) {
	t.Parallel()
	large := noise(150_000)
	for name, letters := range map[string][][]byte{"skip": nil, "dead letter": {large}} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "texts": 1, "dead": 1}, func(w *World) {
				w.sendValues([]byte("small"), large, []byte("after"))
				b, c := topology.NewUnordered(), w.Config("app")
				b.Stream(words).Repartition("moved").To(texts)
				c.InternalTopics.Config["max.message.bytes"], c.OnProduceError = "100000", topology.Skip
				if letters != nil {
					c.OnProduceError = topology.DeadLetter("dead")
				}
				r := w.Start(b, c)
				w.Wait(time.Minute)
				w.OK(r.Stop())
				w.hasBytes("texts", []byte("small"), []byte("after"))
				w.hasBytes("dead", letters...)
			})
		})
	}
}

func TestNoPolicyDropsTheChangeOfATable(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		w.sendValues(noise(150_000))
		w.Create("app-counts-repartition", 1, "max.message.bytes", "100000")
		b, c := topology.NewUnordered(), w.Config("app")
		b.Table("rows", words, store.FiniteKeys(10)).GroupBy(func(k, v string) (string, string) { return k, v }).
			Count("counts", store.FiniteKeys(10))
		c.OnProduceError = topology.Skip
		if err := w.Start(b, c).Failed(); !strings.Contains(err.Error(), "no policy drops the change of a table") {
			t.Error(err)
		}
	})
}

func TestInternalTopicsTakeWhatTheTopicsOfAPatternTake(t *testing.T) {
	t.Parallel()
	Run(t, nil, func(w *World) {
		w.Create("texts", 1, "max.message.bytes", "3000000")
		w.Create("other-1", 1, "max.message.bytes", "1100000")
		w.Create("other-denied", 1)
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeConfigs}, Resource: "other-denied",
			Err: kerr.TopicAuthorizationFailed, Count: -1})
		b := topology.NewUnordered()
		moved := b.StreamMatching(topology.NewTopic("all", serde.String(), serde.String()), "other-.*|words", 1).Repartition("moved")
		moved.To(texts)
		moved.GroupByKey().Reduce("last", store.FiniteKeys(10), func(_, v string) string { return v })
		r := w.Start(b, w.Config("app")).Ready()
		if got := w.setting("app-last-changelog", "max.message.bytes"); got != "1100000" {
			t.Errorf("after the start, the limit is %s", got)
		}
		large := noise(1_200_000)
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.IncrementalAlterConfigs}, Err: kerr.RequestTimedOut, Count: 2})
		w.Create("words", 1, "max.message.bytes", "3000000")
		w.sendValues(large)
		w.Wait(time.Minute)
		w.OK(r.Stop())
		w.hasBytes("texts", large)
	})
}

func TestRecordIsNotDroppedForTheSizeOfAnother(t *testing.T) {
	t.Parallel()
	for _, size := range []int{200_000, 99_935} { // only the broker sees that the second is too large
		Run(t, nil, func(w *World) {
			w.Create("words", 1, "max.message.bytes", "1000000")
			w.Create("texts", 1, "max.message.bytes", "100000")
			text := bytes.Repeat([]byte("a"), size)
			w.sendValues(text, noise(size), text)
			b := topology.NewUnordered()
			b.Stream(words).To(texts, topology.OnError(topology.Skip))
			w.Start(b, w.Config("app"))
			w.Settled("app", "words")
			w.hasBytes("texts", text, text)
		})
	}
}

func TestPolicyAppliesToARecordThatAHookMakesTooLarge(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		w.Create("texts", 1, "max.message.bytes", "100000")
		w.sendValues(noise(99_900), []byte("after"))
		b, c := topology.NewUnordered(), w.Config("app")
		b.Stream(words).To(texts, topology.OnError(topology.Skip))
		c.Kafka = []kgo.Opt{kgo.WithHooks(onRecord(func(r *kgo.Record) {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: "trace", Value: noise(65)})
		}))}
		w.Start(b, c)
		w.Settled("app", "words")
		w.hasBytes("texts", []byte("after"))
	})
}

func TestEachStartRaisesTheLimitOfInternalTopicsIfItMay(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		for _, step := range []struct{ input, own, want string }{{"3000000", "", "3000000"}, {"5000000", "", "5000000"},
			{"6000000", "5000000", "5000000"}, {"7000000", "denied", "5000000"}} {
			w.set("words", "max.message.bytes", step.input)
			c := w.Config("app")
			if step.own == "denied" {
				w.denyAlterConfigs()
			} else if step.own != "" {
				c.InternalTopics.Config["max.message.bytes"] = step.own
			}
			w.OK(w.Start(counting(), c).Ready().Stop())
			if got := w.setting("app-counts-changelog", "max.message.bytes"); got != step.want {
				t.Errorf("%+v: the limit is %s", step, got)
			}
		}
	})
}

func TestInternalTopicsTakeWhatTheInputsTake(t *testing.T) {
	t.Parallel()
	large := noise(1_200_000)
	Run(t, nil, func(w *World) {
		w.Create("words", 1, "max.message.bytes", "3000000")
		w.Create("texts", 1, "max.message.bytes", "3000000")
		w.sendValues(large)
		b := topology.NewUnordered()
		moved := b.Stream(words).Repartition("moved")
		moved.To(texts)
		moved.GroupByKey().Reduce("last", store.FiniteKeys(10), func(_, v string) string { return v })
		w.Start(b, w.Config("app")).Ready()
		w.Settled("app", "words", "app-moved-repartition")
		w.hasBytes("texts", large)
		if log := w.Read("app-last-changelog"); len(log) != 1 || !bytes.Contains(log[0].Value, large) {
			t.Errorf("the changelog has %d records", len(log))
		}
	})
}

func TestErrorOfALargeRecordNamesItsInputAndTheSetting(t *testing.T) {
	t.Parallel()
	for _, to := range []string{"texts", "app-moved-repartition"} {
		Run(t, map[string]int32{"words": 1}, func(w *World) {
			w.Create("texts", 1, "max.message.bytes", "100000")
			w.sendValues([]byte("small"), noise(150_000))
			b, c := topology.NewUnordered(), w.Config("app")
			c.InternalTopics.Config["max.message.bytes"] = "100000"
			if s := b.Stream(words); to == "texts" {
				s.To(texts)
			} else {
				s.Repartition("moved").To(texts)
			}
			err := w.Start(b, c).Failed()
			if e, ok := errors.AsType[*kolk.RecordError](err); !ok || e.Topic != "words" || e.Offset != 1 ||
				!strings.Contains(err.Error(), to+": raise its max.message.bytes") ||
				!strings.Contains(err.Error(), "compression.type") {
				t.Errorf("%s: got %v", to, err)
			}
		})
	}
}

func TestMaxRequestSizeLimitsTheRequestsOfWorkers(t *testing.T) {
	t.Parallel()
	const limit, n = 300_000, 100
	for _, first := range []int{20_000, 400_000} { // a larger record goes alone
		Run(t, nil, func(w *World) {
			w.Create("words", 4, "max.message.bytes", "1000000")
			w.Create("texts", 4, "max.message.bytes", "1000000")
			w.sendValues(noise(first))
			w.SendN(n, func(i int) *kgo.Record {
				return &kgo.Record{Topic: "words", Partition: int32(i % 4), Key: fmt.Append(nil, i), Value: noise(20_000)}
			})
			var tooLarge atomic.Int32
			w.Fake.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
				w.Fake.KeepControl()
				if size := len(req.AppendTo(nil)); size > limit && (size < first || size > first+1000) {
					tooLarge.Store(int32(size))
				}
				return nil, nil, false
			})
			c := w.Config("app")
			c.Kafka = []kgo.Opt{cluster.MaxRequestSize(limit), kgo.ProducerBatchCompression(kgo.NoCompression())}
			w.Start(copyingFrom(topology.Earliest), c)
			w.Settled("app", "words")
			if got := len(w.Read("texts")); got != n+1 || tooLarge.Load() > 0 {
				t.Errorf("%d records, and a request of %d bytes", got, tooLarge.Load())
			}
		})
	}
}

func TestRefusedCompressionNamesTheSetting(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		w.Send("words", "k=v")
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.UnsupportedForMessageFormat, Count: -1})
		if err := w.Start(copyingFrom(topology.Earliest), w.Config("app")).Failed(); !strings.Contains(err.Error(), "compression.type=none") {
			t.Error(err)
		}
	})
}

func TestPatternIsReadAlthoughNoLimitCanBeRaised(t *testing.T) {
	t.Parallel()
	Run(t, nil, func(w *World) {
		w.Create("texts", 1)
		w.Create("other-1", 1)
		b := topology.NewUnordered()
		b.StreamMatching(topology.NewTopic("all", serde.String(), serde.String()), "other-.*|words", 1).
			Repartition("moved").To(texts)
		r := w.Start(b, w.Config("app")).Ready()
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.IncrementalAlterConfigs}, Err: kerr.UnknownServerError, Count: -1})
		w.Create("words", 1, "max.message.bytes", "3000000")
		w.sendValues([]byte("small"))
		w.Wait(2 * time.Minute)
		w.OK(r.Stop())
		w.hasBytes("texts", []byte("small"))
	})
}

func TestNoPolicyDropsAPartialAggregate(t *testing.T) {
	t.Parallel()
	join, bound := func(_, a, b string) string { return a + b }, store.FiniteKeys(10)
	for name, aggregate := range map[string]func(topology.Grouped[string, string]){
		"Reduce": func(g topology.Grouped[string, string]) {
			g.Reduce("joined", bound, func(a, b string) string { return a + b })
		},
		"AggregateWithMerge": func(g topology.Grouped[string, string]) {
			g.AggregateWithMerge("joined", serde.String(), bound, join, join)
		},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1}, func(w *World) {
				w.sendValues(slices.Collect(slices.Chunk(noise(20_000), 4000))...)
				b, c := topology.NewUnordered(), w.Config("app")
				aggregate(b.Stream(words).GroupBy(func(string, string) string { return "all" }, topology.HotKeys()))
				c.OnProduceError, c.InternalTopics.Config = topology.Skip, map[string]string{"max.message.bytes": "10000"}
				if err := w.Start(b, c).Failed(); !strings.Contains(err.Error(), "a partial aggregate") {
					t.Error(err)
				}
			})
		})
	}
}

func TestMaxRequestSizeHoldsWhereCommitsMayBeLarger(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 200, "texts": 16}, func(w *World) {
		value := noise(20_000)
		for i := range 50 {
			w.SendAtOnce(&kgo.Record{Topic: "words", Key: fmt.Append(nil, i), Value: value})
		}
		w.cutRequestsAbove(301_000)
		c := w.Config("app")
		c.Kafka = []kgo.Opt{cluster.MaxRequestSize(300_000), kgo.ProducerBatchCompression(kgo.NoCompression())}
		w.Start(copyingFrom(topology.Earliest), c)
		if w.Wait(time.Minute); len(w.Read("texts")) != 50 {
			t.Errorf("%d of 50 records have come", len(w.Read("texts")))
		}
	})
}

func TestMaxRequestSizeHoldsForChangelogsWhereCommitsMayBeLarger(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 16}, func(w *World) {
		value := noise(20_000)
		for i := range 50 {
			w.SendAtOnce(&kgo.Record{Topic: "words", Key: fmt.Append(nil, i), Value: value})
		}
		w.cutRequestsAbove(301_000)
		b, c := topology.NewUnordered(), w.Config("app")
		b.StreamMatching(topology.NewTopic("all", serde.String(), serde.String()), "words", 16).
			GroupByKey().Reduce("last", store.FiniteKeys(100), func(_, v string) string { return v })
		c.Kafka = []kgo.Opt{cluster.MaxRequestSize(300_000), kgo.ProducerBatchCompression(kgo.NoCompression())}
		w.Start(b, c)
		if w.Wait(time.Minute); len(w.Read("app-last-changelog")) != 50 {
			t.Errorf("%d of 50 rows have come", len(w.Read("app-last-changelog")))
		}
	})
}

func TestRecordIsNotDroppedForTheHeadersOfItsBatch(t *testing.T) {
	t.Parallel()
	Run(t, nil, func(w *World) {
		w.Create("words", 1, "max.message.bytes", "1000000")
		w.Create("texts", 1, "max.message.bytes", "100000")
		fitting := append([][]byte{noise(60_000)}, slices.Repeat([][]byte{[]byte("small")}, 300)...)
		w.sendValues(append([][]byte{noise(200_000)}, fitting...)...)
		b, c := topology.NewUnordered(), w.Config("app")
		b.Stream(words).To(texts, topology.OnError(topology.Skip))
		c.Kafka = []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.WithHooks(onRecord(func(r *kgo.Record) {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: "trace", Value: make([]byte, 150)})
		}))}
		r := w.Start(b, c)
		w.Wait(time.Minute)
		w.OK(r.Stop())
		w.hasBytes("texts", fitting...)
	})
}
