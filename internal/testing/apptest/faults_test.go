//go:build scenarios

package apptest

import (
	"encoding/binary"
	"errors"
	"iter"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var numbers = topology.NewTopic("numbers", serde.String(), serde.Int64())

// produce sends one raw record.
func (w *World) produce(topic string, key, value []byte, at int64) {
	w.T.Helper()
	r := &kgo.Record{Topic: topic, Key: key, Value: value, Timestamp: time.UnixMilli(at)}
	if err := w.Client.ProduceSync(w.T.Context(), r).FirstErr(); err != nil {
		w.T.Fatal(err)
	}
}

// noise is bytes that no compression makes smaller.
func noise(n int) []byte {
	b := make([]byte, n)
	r := rand.NewChaCha8([32]byte{1})
	r.Read(b)
	return b
}

func eight(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// A record that cannot be decoded: the application stops and names it, or goes on without it, or
// sends it to a dead letter topic. Under none of the policies is it looked at again once it was
// dealt with.
func TestUndecodable(t *testing.T) {
	t.Parallel()
	sum := func() *topology.Builder {
		b := topology.NewUnordered()
		b.Stream(numbers).GroupByKey().Reduce("sums", store.FiniteKeys(10), func(a, b int64) int64 { return a + b }).
			To(totals)
		return b
	}
	topics := map[string]int32{"numbers": 1, "totals": 1, "dead": 1}
	feed := func(w *World) {
		w.produce("numbers", []byte("k"), eight(1), 1000)
		w.produce("numbers", []byte("k"), []byte("bad"), 1001)
		w.produce("numbers", []byte("k"), eight(2), 1002)
	}
	t.Run("stop", func(t *testing.T) {
		Run(t, topics, func(w *World) {
			feed(w)
			err := w.Start(sum(), w.Config("app")).Failed()
			e, ok := errors.AsType[*kolk.RecordError](err)
			if !ok || e.Stage != "decode" || e.Topic != "numbers" || e.Partition != 0 || e.Offset != 1 || e.Task != "0_0" {
				t.Errorf("got %v", err)
			}
		})
	})
	t.Run("skip", func(t *testing.T) {
		Run(t, topics, func(w *World) {
			feed(w)
			c := w.Config("app")
			c.OnDecodeError = topology.Skip
			var drops atomic.Int64
			c.Hooks = &kolk.Hooks{OnDrop: func(d kolk.Drop) {
				if d.Reason == processor.Skipped && d.Source.Offset == 1 {
					drops.Add(1)
				}
			}}
			r := w.Start(sum(), c).Ready()
			w.Settled("app", "numbers")
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			w.Same("sums", w.Counts("totals"), map[string]int64{"k": 3})
			if drops.Load() != 1 {
				t.Errorf("%d drops, want 1", drops.Load())
			}
		})
	})
	t.Run("dead letter", func(t *testing.T) {
		Run(t, topics, func(w *World) {
			feed(w)
			c := w.Config("app")
			c.OnDecodeError = topology.DeadLetter("dead")
			r := w.Start(sum(), c).Ready()
			w.Settled("app", "numbers")
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			w.Same("sums", w.Counts("totals"), map[string]int64{"k": 3})
			dead := w.Read("dead")
			if len(dead) != 1 || string(dead[0].Value) != "bad" || string(dead[0].Key) != "k" ||
				dead[0].Timestamp.UnixMilli() != 1001 {
				t.Fatalf("dead letters: %v", dead)
			}
			headers := make(map[string]string)
			for _, h := range dead[0].Headers {
				headers[h.Key] = string(h.Value)
			}
			if headers["__streams.errors.topic"] != "numbers" || headers["__streams.errors.offset"] != "1" ||
				headers["kolk.reason"] == "" || headers["__streams.errors.message"] == "" {
				t.Errorf("headers: %v", headers)
			}
		})
	})
}

// A partition with only bad records is committed to its end, once.
func TestOnlyBadRecords(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"numbers": 1, "totals": 1}, func(w *World) {
		for i := range 10 {
			w.produce("numbers", []byte("k"), []byte("bad"), int64(1000+i))
		}
		b := topology.NewUnordered()
		b.Stream(numbers, topology.OnError(topology.Skip)).To(totals)
		var drops atomic.Int64
		c := w.Config("app")
		c.Hooks = &kolk.Hooks{OnDrop: func(kolk.Drop) { drops.Add(1) }}
		r := w.Start(b, c).Ready()
		w.Settled("app", "numbers")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		if drops.Load() != 10 {
			t.Errorf("%d drops, want 10", drops.Load())
		}
	})
}

// Null keys, null values and times before 1970 are dropped where they mean nothing, and counted.
func TestNullsAndTimes(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		w.produce("words", nil, []byte("x"), 1000)
		w.produce("words", []byte("a"), nil, 1001)
		w.produce("words", []byte(""), []byte(""), 1002)
		var reasons []string
		c := w.Config("app")
		done := make(chan string, 10)
		c.Hooks = &kolk.Hooks{OnDrop: func(d kolk.Drop) { done <- string(d.Reason) }}
		r := w.Start(counting(), c).Ready()
		w.Settled("app", "words")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		close(done)
		for reason := range done {
			reasons = append(reasons, reason)
		}
		slices.Sort(reasons)
		if !slices.Equal(reasons, []string{"null_key", "null_value"}) {
			t.Errorf("drops: %v", reasons)
		}
		w.Same("counts", w.Counts("totals"), map[string]int64{"": 1})
	})
}

// A value that has grown too large for the changelog must not be in the store either.
func TestTooLargeForTheChangelog(t *testing.T) {
	t.Parallel()
	texts := topology.NewTopic("texts", serde.String(), serde.String())
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		b := topology.NewUnordered()
		b.Stream(words).GroupByKey().Reduce("joined", store.FiniteKeys(10), func(a, b string) string { return a + b }).
			MapValues(func(string) string { return "grew" }).To(texts)
		c := w.Config("app")
		c.OnProduceError = topology.Skip // which must not hold for state
		r := w.Start(b, c).Ready()
		w.produce("words", []byte("k"), []byte("x"), 1000)
		w.Settled("app", "words")
		w.produce("words", []byte("k"), noise(150_000), 1001)
		w.Settled("app", "words")
		w.produce("words", []byte("k"), noise(150_000), 1002)
		err := r.Failed()
		e, ok := errors.AsType[*kolk.RecordError](err)
		if !ok || e.Stage != "produce" || e.Topic != "app-joined-changelog" {
			t.Fatalf("got %v", err)
		}
		if n := len(w.Read("texts")); n != 2 {
			t.Errorf("%d records in the output, want the 2 that were committed", n)
		}
		if log := w.Read("app-joined-changelog"); len(log) != 2 || len(log[1].Value) != 150_001 {
			t.Errorf("%d records in the changelog", len(log))
		}
	})
}

// A sink's record that the broker refuses: the application stops, or goes on without such records
// where the sink's policy says so.
func TestTooLargeForASink(t *testing.T) {
	t.Parallel()
	texts := topology.NewTopic("texts", serde.String(), serde.String())
	pass := func(opts ...topology.SinkOption) *topology.Builder {
		b := topology.NewUnordered()
		b.Stream(words).FlatMapValues(func(v string) iter.Seq[string] {
			return func(yield func(string) bool) {
				if v == "large" {
					v = string(noise(300_000))
				}
				yield(v)
			}
		}).To(texts, opts...)
		return b
	}
	feed := func(w *World) {
		w.produce("words", []byte("k"), []byte("small"), 1000)
		w.produce("words", []byte("k"), []byte("large"), 1001)
		w.produce("words", []byte("k"), []byte("after"), 1002)
	}
	t.Run("stop", func(t *testing.T) {
		Run(t, map[string]int32{"words": 1}, func(w *World) {
			w.Create("texts", 1, "max.message.bytes", "200000")
			feed(w)
			err := w.Start(pass(), w.Config("app")).Failed()
			e, ok := errors.AsType[*kolk.RecordError](err)
			if !ok || e.Stage != "produce" || e.Topic != "words" || e.Offset != 1 {
				t.Errorf("got %v", err)
			}
		})
	})
	t.Run("skip", func(t *testing.T) {
		Run(t, map[string]int32{"words": 1}, func(w *World) {
			w.Create("texts", 1, "max.message.bytes", "200000")
			feed(w)
			r := w.Start(pass(topology.OnError(topology.Skip)), w.Config("app"))
			w.Settled("app", "words")
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			got := w.Read("texts")
			if len(got) != 2 || string(got[0].Value) != "small" || string(got[1].Value) != "after" {
				t.Errorf("%d records", len(got))
			}
		})
	})
}

// A store whose files are damaged is wiped and read back.
func TestDamagedStore(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		w.version(counting(), c, "a=", "b=", "a=")
		damaged := 0
		err := filepath.WalkDir(filepath.Join(c.StateDir, "app", "tasks"), func(path string, d os.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(path, ".sst") && d.Name() != "MANIFEST" {
				return err
			}
			damaged++
			return os.WriteFile(path, []byte(strings.Repeat("damage", 100)), 0o600)
		})
		if err != nil || damaged == 0 {
			t.Fatalf("damaged %d files: %v", damaged, err)
		}
		w.version(counting(), c, "a=")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "b": 1})
	})
}

// A disk that is nearly full stops the application before the store breaks; nothing is lost.
func TestNearlyFullDisk(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		full := c
		full.MinFreeDisk = 1 << 60
		err := w.Start(counting(), full).Failed()
		if !errors.Is(err, kolk.ErrStateDir) || !strings.Contains(err.Error(), "free") {
			t.Errorf("got %v", err)
		}
		w.version(counting(), c, "a=")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1})
	})
}

// A changelog that was deleted and made anew no longer holds the state: going on from the local
// store alone would lose it at the next move.
func TestRecreatedChangelog(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		w.version(counting(), c, "a=", "a=")
		if _, err := w.Admin.DeleteTopic(w.T.Context(), "app-counts-changelog"); err != nil {
			t.Fatal(err)
		}
		err := w.Start(counting(), c).Failed()
		if !errors.Is(err, kolk.ErrIncompatible) || !strings.Contains(err.Error(), `"counts": the changelog was deleted`) {
			t.Errorf("got %v", err)
		}
	})
}

// Offsets that somebody moved without the state are refused, also those of a sub-topology without
// stores; with the override the application goes on.
func TestMovedOffsets(t *testing.T) {
	t.Parallel()
	for name, b := range map[string]func() *topology.Builder{
		"own stores":            func() *topology.Builder { return counting() },
		"stores behind a topic": countingValues,
	} {
		inputs := []string{"words"}
		if name != "own stores" {
			inputs = append(inputs, "app-counts-repartition")
		}
		for _, how := range []string{"reset", "deleted"} {
			t.Run(name+", "+how, func(t *testing.T) {
				Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
					c := w.Config("app")
					r := w.Start(b(), c).Ready()
					w.Send("words", "a=x", "b=x", "c=x", "d=x")
					w.Settled("app", inputs...)
					if err := r.Stop(); err != nil {
						t.Fatal(err)
					}
					if how == "reset" {
						var os kadm.Offsets
						os.Add(kadm.Offset{Topic: "words", Partition: 0, At: 0, LeaderEpoch: -1})
						os.Add(kadm.Offset{Topic: "words", Partition: 1, At: 0, LeaderEpoch: -1})
						if err := w.Admin.CommitAllOffsets(w.T.Context(), "app", os); err != nil {
							t.Fatal(err)
						}
					} else {
						var set kadm.TopicsSet
						set.Add("words", 0, 1)
						if _, err := w.Admin.DeleteOffsets(w.T.Context(), "app", set); err != nil {
							t.Fatal(err)
						}
					}
					err := w.Start(b(), c).Failed()
					if !errors.Is(err, kolk.ErrMovedOffsets) || !strings.Contains(err.Error(), "words") ||
						!strings.Contains(err.Error(), "docs/recovery.md#") {
						t.Fatalf("got %v", err)
					}
					c.AllowMovedOffsets = true
					r = w.Start(b(), c).Ready()
					w.Settled("app", "words")
					if err := r.Stop(); err != nil {
						t.Fatal(err)
					}
				})
			})
		}
	}
}

// A topology that would misread the state, on disk or in the changelog, is refused with the
// difference.
func TestIncompatibleTopology(t *testing.T) {
	t.Parallel()
	for _, lost := range []bool{false, true} {
		Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
			c := w.Config("app")
			w.version(counting(), c, "a=")
			if lost {
				c.StateDir = t.TempDir()
			}
			b := topology.NewUnordered()
			b.Stream(words).GroupByKey().Aggregate("counts", serde.String(), store.FiniteKeys(10),
				func(_, v, sum string) string { return sum + v })
			err := w.Start(b, c).Failed()
			if !errors.Is(err, kolk.ErrIncompatible) || !strings.Contains(err.Error(), `"counts"`) ||
				!strings.Contains(err.Error(), "value was") || !strings.Contains(err.Error(), "is string") {
				t.Errorf("lost %v: got %v", lost, err)
			}
			if !lost && !strings.Contains(err.Error(), "was int64") {
				t.Errorf("the checkpoint knows what it was: %v", err)
			}
			// A declared version starts empty under a new name, and the old one is still there.
			w.version(counting(store.Version(2)), c, "a=")
			w.Same("counts of version 2", w.Counts("app-counts-v2-changelog"), map[string]int64{"a": 1})
			w.Same("counts of the old version", w.Counts("app-counts-changelog"), map[string]int64{"a": 1})
		})
	}
}

// A record whose processing outlasts the transaction is named when it has happened twice: it would
// never get through.
func TestSlowUserCode(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		b := topology.NewUnordered()
		b.Stream(words).Peek(func(k, _ string) {
			if k == "slow" {
				<-time.After(30 * time.Second)
			}
		}).GroupByKey().Count("counts", store.FiniteKeys(10)).To(totals)
		r := w.Start(b, w.Config("app")).Ready()
		w.Send("words", "a=", "b=")
		w.Settled("app", "words")
		w.Send("words", "c=", "slow=", "d=")
		err := r.Failed()
		e, ok := errors.AsType[*kolk.RecordError](err)
		if !ok || e.Topic != "words" || e.Offset != 3 || !strings.Contains(err.Error(), "TransactionTimeout") {
			t.Errorf("got %v", err)
		}
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1, "b": 1})
	})
}

// A function that panics, or that fails half-way through an aggregate: nothing of the record
// remains.
func TestFailingFunctions(t *testing.T) {
	t.Parallel()
	lists := serde.JSON[[]string]()
	failing := func() *topology.Builder {
		b := topology.NewUnordered()
		b.Stream(words).GroupByKey().Aggregate("lists", lists, store.FiniteKeys(10), func(_, v string, l []string) []string {
			if len(l) > 0 {
				l[0] = "overwritten " + v
			}
			if v == "boom" {
				panic("half-way")
			}
			return append(l, v)
		})
		return b
	}
	t.Run("stop", func(t *testing.T) {
		Run(t, map[string]int32{"words": 1}, func(w *World) {
			r := w.Start(failing(), w.Config("app")).Ready()
			w.Send("words", "k=a")
			w.Settled("app", "words")
			w.Send("words", "k=boom")
			err := r.Failed()
			e, ok := errors.AsType[*kolk.RecordError](err)
			if !ok || e.Stage != "process" || e.Offset != 1 || !strings.Contains(err.Error(), "half-way") || e.Node == "" {
				t.Errorf("got %v", err)
			}
			if log := w.Read("app-lists-changelog"); len(log) != 1 || string(log[0].Value) != `["a"]` {
				t.Errorf("changelog: %v", log)
			}
		})
	})
	t.Run("skip", func(t *testing.T) {
		Run(t, map[string]int32{"words": 1}, func(w *World) {
			c := w.Config("app")
			c.OnProcessError = topology.Skip
			w.version(failing(), c, "k=a", "k=boom", "k=b")
			log := w.Read("app-lists-changelog")
			if last := string(log[len(log)-1].Value); last != `["overwritten b","b"]` {
				t.Errorf("last value: %s", last)
			}
		})
	})
}

// A user function that does not return must not keep Run from returning.
func TestHangingUserCode(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		release := make(chan struct{})
		b := topology.NewUnordered()
		b.Stream(words).Peek(func(string, string) { <-release })
		c := w.Config("app")
		c.CloseTimeout = 5 * time.Second
		r := w.Start(b, c).Ready()
		w.Send("words", "a=")
		w.Wait(time.Second)
		began := time.Now()
		err := r.Stop()
		if err == nil || !strings.Contains(err.Error(), "CloseTimeout") {
			t.Errorf("got %v", err)
		}
		if took := time.Since(began); took > 30*time.Second {
			t.Errorf("took %v", took)
		}
		close(release)
		w.Wait(time.Minute) // what hung ends after all
	})
}

// A source topic that is deleted while it is read ends the application with its name.
func TestDeletedSource(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		r := w.Start(counting(), w.Config("app")).Ready()
		w.Send("words", "a=")
		w.Settled("app", "words")
		if _, err := w.Admin.DeleteTopic(w.T.Context(), "words"); err != nil {
			t.Fatal(err)
		}
		err := r.Failed()
		if e, ok := errors.AsType[*kolk.TopicError](err); !ok || e.Topic != "words" {
			t.Errorf("got %v", err)
		}
	})
}

// Records that were deleted before they were read are not jumped over in silence.
func TestDeletedRecords(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		w.version(counting(), c, "a=")
		w.Send("words", "a=", "a=", "a=")
		var os kadm.Offsets
		os.Add(kadm.Offset{Topic: "words", Partition: 0, At: 3})
		if _, err := w.Admin.DeleteRecords(w.T.Context(), os); err != nil {
			t.Fatal(err)
		}
		err := w.Start(counting(), c).Failed()
		if err == nil || !strings.Contains(err.Error(), "words/0") ||
			!strings.Contains(err.Error(), "deleted before it was read") {
			t.Errorf("got %v", err)
		}
	})
}

// Partitions that are added under a stateful application stop it: keys lie elsewhere than their
// state.
func TestAddedPartitions(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		c := w.Config("app")
		r := w.Start(counting(), c).Ready()
		w.Send("words", "a=")
		w.Settled("app", "words")
		if _, err := w.Admin.CreatePartitions(w.T.Context(), 1, "words"); err != nil {
			t.Fatal(err)
		}
		err := r.Failed()
		if e, ok := errors.AsType[*kolk.TopicError](err); !ok || e.Topic != "words" {
			t.Errorf("while running: %v", err)
		}
		err = w.Start(counting(), c).Failed()
		if e, ok := errors.AsType[*kolk.TopicError](err); !ok || e.Topic != "words" {
			t.Errorf("at the next start: %v", err)
		}
	})
}

// Sides of a join whose topics have different partition counts are refused, with both named and the
// place of the join.
func TestJoinOfUnlikeTopics(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "names": 3, "texts": 1}, func(w *World) {
		b := topology.NewUnordered()
		names := b.Table("names", topology.NewTopic("names", serde.String(), serde.String()), store.FiniteKeys(10))
		b.Stream(words).JoinTable(names, func(a, b string) string { return a + b }).
			To(topology.NewTopic("texts", serde.String(), serde.String()))
		err := w.Start(b, w.Config("app")).Failed()
		e, ok := errors.AsType[*kolk.TopicError](err)
		if !ok || !strings.Contains(err.Error(), "words") || !strings.Contains(err.Error(), "names") ||
			!strings.Contains(err.Error(), "faults_test.go") || !strings.Contains(e.Remedy, "Repartition") {
			t.Errorf("got %v", err)
		}
	})
}

// Times before 1970 do not move stream time and do not reach an operator: the record is dropped and
// counted.
func TestNegativeTimes(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		timed := topology.NewTopic("words", serde.String(), serde.String()).TimedBy(func(_, v string) time.Time {
			n, _ := strconv.ParseInt(v, 10, 64)
			return time.UnixMilli(n)
		})
		b := topology.NewUnordered()
		b.Stream(timed).GroupByKey().Count("counts", store.FiniteKeys(10)).To(totals)
		w.Send("words", "a=-1", "a=5000", "a=-9223372036854775808")
		var drops atomic.Int64
		c := w.Config("app")
		c.Hooks = &kolk.Hooks{OnDrop: func(d kolk.Drop) {
			if d.Reason == processor.NoTime {
				drops.Add(1)
			}
		}}
		r := w.Start(b, c).Ready()
		w.Settled("app", "words")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		got := w.Read("totals")
		if len(got) != 1 || got[0].Timestamp.UnixMilli() != 5000 || drops.Load() != 2 {
			t.Errorf("%d results, %d drops", len(got), drops.Load())
		}
	})
}

// A function that panics leaves its stack in the error, and once in the log, whatever the policy.
func TestStackOfPanic(t *testing.T) {
	t.Parallel()
	for name, policy := range map[string]topology.Policy{"stop": topology.Stop, "skip": topology.Skip} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1}, func(w *World) {
				var log logtest.Buffer
				c := w.Config("app")
				c.OnProcessError, c.Logger = policy, slog.New(slog.NewTextHandler(&log, nil))
				b := topology.NewUnordered()
				b.Stream(words).Peek(blowUp).To(words)
				r := w.Start(b, c).Ready()
				w.Send("words", "a=", "b=", "c=")
				if name == "skip" {
					w.Settled("app", "words")
					if err := r.Stop(); err != nil {
						t.Error(err)
					}
				} else if e, ok := errors.AsType[*kolk.RecordError](r.Failed()); !ok || !strings.Contains(e.Stack, "apptest.blowUp(") {
					t.Errorf("got %+v", e)
				}
				if n := strings.Count(log.String(), "apptest.blowUp("); n != 1 {
					t.Errorf("the log has the stack %d times:\n%s", n, log.String())
				}
			})
		})
	}
}

func blowUp(string, string) { panic("boom") }
