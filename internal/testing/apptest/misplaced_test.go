//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// place produces key=value records where by puts them. Times go up by a second.
func (w *World) place(topic string, by func(key string, n int) int, pairs ...string) {
	w.T.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(func(string) func(*kgo.Record, int) int {
			return func(r *kgo.Record, n int) int { return by(string(r.Key), n) }
		})))
	if err != nil {
		w.T.Fatal(err)
	}
	defer cl.Close()
	for _, p := range pairs {
		k, v, _ := strings.Cut(p, "=")
		w.sends[topic]++
		r := &kgo.Record{Topic: topic, Key: []byte(k), Value: []byte(v),
			Timestamp: time.UnixMilli(1_700_000_000_000 + 1000*w.sends[topic])}
		if err := cl.ProduceSync(w.T.Context(), r).FirstErr(); err != nil {
			w.T.Fatal(err)
		}
	}
}

func byCRC(key string, n int) int  { return int(crc32.ChecksumIEEE([]byte(key)) % uint32(n)) }
func byJava(key string, n int) int { return int(graph.Partition([]byte(key), int32(n))) }

// values are those of a topic, sorted.
func (w *World) values(topic string) (out []string) {
	w.T.Helper()
	for _, r := range w.Read(topic) {
		out = append(out, string(r.Value))
	}
	slices.Sort(out)
	return out
}

// usersTopic is what words are joined with.
var usersTopic = topology.NewTopic("users", serde.String(), serde.String())

// greet joins words with users.
func greet(repartition bool, in topology.Topic[string, string]) *topology.Builder {
	b := topology.NewUnordered()
	table := b.Table("users", usersTopic, few)
	s := b.Stream(in)
	if repartition {
		s = s.Repartition("words-by-key")
	}
	s.LeftJoinTable(table, func(v string, user *string) string {
		if user == nil {
			return v + " nobody"
		}
		return v + " " + *user
	}).To(painted)
	return b
}

// A stream that a client on librdkafka wrote finds only rows that lie right by chance. If the keys
// are too few for a refusal, Health says so, with an example and what to do, and the log once; what
// it says to do makes all of them match.
func TestHealthNamesKeysInWrongPartitions(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 6, "users": 6, "painted": 1}, func(w *World) {
		var users, events []string
		for i := range 20 {
			users = append(users, fmt.Sprintf("k%d=u%d", i, i))
			events = append(events, fmt.Sprintf("k%d=e%d", i, i))
		}
		right, elsewhere := 0, 0
		for i := range 20 {
			if k := fmt.Sprint("k", i); byCRC(k, 6) == byJava(k, 6) {
				right++
			} else {
				elsewhere++
			}
		}
		w.place("users", byJava, users...)
		w.place("words", byCRC, events...)
		c := w.Config("app")
		var log logtest.Buffer
		c.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		r := w.Start(greet(false, words), c).Ready()
		w.Settled("app", "words", "users")
		w.Wait(time.Second)
		h := r.App.Health()
		if len(h.Notices) != 1 || !h.Degraded() {
			t.Fatalf("notices %+v", h.Notices)
		}
		n := h.Notices[0]
		if n.Subject != "topic words" || !strings.Contains(n.Problem,
			fmt.Sprintf("of 20 sampled keys %d lie in another partition", elsewhere)) ||
			!strings.Contains(n.Remedy, "where librdkafka puts them") || !strings.Contains(n.Remedy, ".Repartitioned() to the Topic of words;") {
			t.Errorf("notice %+v", n)
		}
		var sum int64
		for _, task := range h.Tasks {
			for _, m := range task.Misplaced {
				sum += m.Elsewhere
				key := strings.Trim(m.Key, `"`)
				if m.Topic != "words" || byCRC(key, 6) != int(m.Partition) || byJava(key, 6) != int(m.Wanted) ||
					m.Partition == m.Wanted {
					t.Errorf("example %+v", m)
				}
			}
		}
		if sum != int64(elsewhere) {
			t.Errorf("%d lie elsewhere, want %d", sum, elsewhere)
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(log.String(), "keys are in wrong partitions"); got != 1 ||
			strings.Contains(log.String(), n.Problem) {
			t.Errorf("logged %d times: %s", got, log.String())
		}
		matched := 0
		for _, v := range w.values("painted") {
			if !strings.HasSuffix(v, "nobody") {
				matched++
			}
		}
		if matched != right {
			t.Errorf("%d records matched, want %d", matched, right)
		}
	})
	Run(t, map[string]int32{"words": 6, "users": 6, "painted": 1}, func(w *World) {
		w.place("users", byJava, "alice=A", "order-42=B", "user-1=C", "TT0124=D")
		w.place("words", byCRC, "alice=a", "order-42=b", "user-1=c", "TT0124=d")
		r := w.Start(greet(true, words), w.Config("app")).Ready()
		w.Settled("app", "words", "users", "app-words-by-key-repartition")
		w.Wait(time.Second)
		if h := r.App.Health(); h.Degraded() {
			t.Errorf("notices %+v", h.Notices) // the stream's own topic has no state beside it any more
		}
		if got := w.values("painted"); !slices.Equal(got, []string{"a A", "b B", "c C", "d D"}) {
			t.Errorf("repartitioned: %q", got)
		}
	})
}

// A topic with a partitioner of its own is checked against that, read and written by it, and a
// foreign-key join finds its rows.
func TestTopicWithItsOwnPartitionerIsChecked(t *testing.T) {
	t.Parallel()
	own := topology.NewTopic("users", serde.String(), serde.String()).PartitionedByKey(byCRC)
	job := func() *topology.Builder {
		b := topology.NewUnordered()
		b.Table("orders", words, few).JoinForeign("fk", b.Table("users", own, few), func(_, v string) (string, bool) {
			return v, true
		}, func(v, user string) string { return v + " " + user }).
			To(painted)
		return b
	}
	var pairs, want []string
	for i := range 20 {
		pairs = append(pairs, fmt.Sprintf("o%d=k%d", i, i))
		want = append(want, fmt.Sprintf("k%d u%d", i, i))
	}
	slices.Sort(want)
	Run(t, map[string]int32{"words": 3, "users": 5, "painted": 1}, func(w *World) {
		for i := range 20 {
			w.place("users", byCRC, fmt.Sprintf("k%d=u%d", i, i))
		}
		w.Send("words", pairs...)
		r := w.Start(job(), w.Config("app")).Ready()
		w.Settled("app", "words", "users", "app-fk-subscription-registration-topic", "app-fk-subscription-response-topic")
		w.Wait(time.Second)
		if got := w.values("painted"); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if h := r.App.Health(); h.Degraded() {
			t.Errorf("notices %+v", h.Notices)
		}
		for i := range 20 {
			w.place("users", byJava, fmt.Sprintf("k%d=v%d", i, i))
		}
		w.Settled("app", "users")
		w.Wait(time.Second)
		if h := r.App.Health(); len(h.Notices) != 1 ||
			!strings.Contains(h.Notices[0].Remedy, "do not partition as the topic's PartitionedBy says") {
			t.Errorf("notices %+v", h.Notices)
		}
	})
}

// Topics that must be partitioned alike and are not are named with their numbers, and nothing is
// created or written.
func TestTopicsWithOtherNumbersOfPartitionsAreNamed(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 6, "users": 1, "painted": 1}, func(w *World) {
		w.Send("words", "a=x")
		err := w.Start(greet(false, words), w.Config("app")).Failed()
		fault, ok := errors.AsType[*kolk.TopicError](err)
		if !ok || !strings.Contains(fault.Problem, "has 1 partitions and words has 6") &&
			!strings.Contains(fault.Problem, "has 6 partitions and users has 1") ||
			!strings.Contains(fault.Remedy, "Repartition") {
			t.Errorf("6 and 1: %v", err)
		}
		w.nothing()
	})
	Run(t, map[string]int32{"words": 5, "totals": 1, "app-counts-changelog": 8}, func(w *World) {
		w.Send("words", "a=x")
		err := w.Start(counting(), w.Config("app")).Failed()
		fault, ok := errors.AsType[*kolk.TopicError](err)
		if !ok || fault.Topic != "app-counts-changelog" || !strings.Contains(fault.Problem, "8") ||
			!strings.Contains(fault.Problem, "5") {
			t.Errorf("5 and 8: %v", err)
		}
		w.nothing()
	})
}

// nothing fails the test if an application has written or created anything.
func (w *World) nothing() {
	w.T.Helper()
	found, err := w.Admin.ListTopics(w.T.Context())
	if err != nil {
		w.T.Fatal(err)
	}
	for name := range found {
		if name != "words" && name != "users" && name != "app-counts-changelog" && name != "app-dropped-topic" &&
			name != "painted" && name != "totals" {
			w.T.Errorf("topic %s was created", name)
		}
		if name != "words" && len(w.Read(name)) > 0 {
			w.T.Errorf("topic %s was written", name)
		}
	}
}
