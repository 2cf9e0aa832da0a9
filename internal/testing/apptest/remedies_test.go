//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/badgerstore"
	"github.com/kolkstreams/kolk/topology"
)

// The tests of this file cause the errors and notices of docs/recovery.md, and follow their advice.

// incident is an application that has counted the letters "aab", and is stopped.
type incident struct {
	*World
	b *topology.Builder
	c kolk.Config
}

func withIncident(t *testing.T, b *topology.Builder, body func(*incident)) {
	Run(t, map[string]int32{"words": 1, "totals": 1, "texts": 1}, func(w *World) {
		x := &incident{w, b, w.Config("app")}
		x.send("aab")
		x.run()
		body(x)
	})
}

// send sends each letter as key and value, a second after the last action.
func (x *incident) send(letters string) {
	x.Wait(time.Second)
	topics, err := x.Admin.ListTopics(x.T.Context(), "words")
	x.OK(err)
	x.SendN(len(letters), func(i int) *kgo.Record {
		b := []byte{letters[i]}
		return &kgo.Record{Topic: "words", Key: b, Value: b,
			Partition: graph.Partition(b, int32(len(topics["words"].Partitions)))}
	})
}

func (x *incident) internalTopics() []string {
	top, err := x.b.Build()
	x.OK(err)
	return top.Topics("app").Internal
}

// run processes all input.
func (x *incident) run() kolk.Health {
	x.T.Helper()
	r := x.Start(x.b, x.c).Ready()
	x.Settled("app", "words")
	x.Wait(2 * time.Second)
	h := r.App.Health()
	x.OK(r.Stop())
	return h
}

// refused checks that Run ends with an error that has the texts, in this order.
func (x *incident) refused(texts ...string) error {
	x.T.Helper()
	err := x.Start(x.b, x.c).Failed()
	rest, found := fmt.Sprint(err), false
	for _, text := range texts {
		if _, rest, found = strings.Cut(rest, text); !found {
			x.T.Fatalf("%q is missing, or too early, in: %v", text, err)
		}
	}
	return err
}

// accept starts once with AllowMovedOffsets, and once without it on another disk. Both starts must
// show what was accepted.
func (x *incident) accept(what string) {
	x.T.Helper()
	for _, x.c.AllowMovedOffsets = range []bool{true, false} {
		if h := x.run(); !noticeSays(h, "accepted "+what) || !showsSince(h) {
			x.T.Errorf("with AllowMovedOffsets %v, Health does not show %s: %+v", x.c.AllowMovedOffsets, what, h)
		}
		x.c.StateDir = x.T.TempDir()
	}
}

func noticeSays(h kolk.Health, text string) bool {
	return slices.ContainsFunc(h.Notices, func(n kolk.Notice) bool { return strings.Contains(n.Problem, text) })
}

func showsSince(h kolk.Health) bool {
	return slices.ContainsFunc(h.Tasks, func(t kolk.TaskHealth) bool { return len(t.Stores) > 0 && !t.Stores[0].Since.IsZero() })
}

// equalsBatch compares the state with a count of letters. It makes each count known with a further
// record.
func (x *incident) equalsBatch(letters string) {
	x.T.Helper()
	x.send("abcd")
	x.run()
	want := make(map[string]int64)
	for _, letter := range letters + "abcd" {
		want[string(letter)]++
	}
	x.Same("counts", x.Counts("totals"), want)
}

func (x *incident) setOffsets(to kadm.ListedOffsets, err error) {
	x.OK(err)
	x.OK(x.Admin.CommitAllOffsets(x.T.Context(), "app", to.Offsets()))
}

func (x *incident) moveOffset(by int64, keepMetadata bool) {
	got, err := x.Admin.FetchOffsets(x.T.Context(), "app")
	x.OK(err)
	o := got["words"][0].Offset
	if o.At += by; !keepMetadata {
		o.Metadata = ""
	}
	x.OK(x.Admin.CommitAllOffsets(x.T.Context(), "app", kadm.Offsets{"words": {0: o}}))
}

// expireOffsets does what brokers do with a group that has been empty for long.
func (x *incident) expireOffsets() {
	_, err := x.Admin.DeleteGroups(x.T.Context(), "app")
	x.OK(err)
}

func (x *incident) deleteTopics(names ...string) {
	_, err := x.Admin.DeleteTopics(x.T.Context(), names...)
	x.OK(err)
}

func (x *incident) deleteRecords(topic string) {
	ends, err := x.Admin.ListEndOffsets(x.T.Context(), topic)
	x.OK(err)
	_, err = x.Admin.DeleteRecords(x.T.Context(), ends.Offsets())
	x.OK(err)
}

func (x *incident) growInput() {
	_, err := x.Admin.UpdatePartitions(x.T.Context(), 3, "words")
	x.OK(err)
}

func (x *incident) reset() {
	x.expireOffsets()
	x.deleteTopics(x.internalTopics()...)
}

// isSetAside checks that a state directory has kept a store with the keys a and b.
func (x *incident) isSetAside(stateDir string) {
	x.T.Helper()
	dirs, _ := filepath.Glob(filepath.Join(stateDir, "app", "aside", "*", "counts_*"))
	if len(dirs) != 1 {
		x.T.Fatalf("set aside: %v", dirs)
	}
	s, err := badgerstore.Open(dirs[0], badgerstore.Config{Memory: 1 << 20, MinFree: 1})
	x.OK(err)
	defer s.Close(false)
	if rows, _ := s.Count(0); rows != 2 {
		x.T.Errorf("the store that was set aside has %d rows, want 2", rows)
	}
}

func TestMovedOffsetsCostWhatTheErrorSays(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		b            *topology.Builder
		by           int64
		keepMetadata bool
		want         string
	}{
		"forward":                {countingValues(), 1, false, "aabd"},
		"forward, with metadata": {counting(), 2, true, "aab"},
		"back, with metadata":    {countingValues(), -1, true, "aabbcd"},
	} {
		t.Run(name, func(t *testing.T) {
			withIncident(t, c.b, func(x *incident) {
				x.send("cd")
				x.moveOffset(c.by, c.keepMetadata)
				if err := x.refused("another tool", "losing", "twice", "AllowMovedOffsets"); !errors.Is(err, kolk.ErrMovedOffsets) {
					x.T.Errorf("got %v", err)
				}
				x.accept("moved offsets")
				x.equalsBatch(c.want)
			})
		})
	}
}

func TestMovedOffsetsWithoutStateAreNoGap(t *testing.T) {
	t.Parallel()
	withIncident(t, shouting(), func(x *incident) {
		for _, x.c.AllowMovedOffsets = range []bool{false, true} {
			x.moveOffset(-1, true)
			if h := x.run(); noticeSays(h, "accepted") {
				x.T.Errorf("notices %v", h.Notices)
			}
		}
		if n := len(x.Read("texts")); n != 5 {
			x.T.Errorf("%d results, want 5", n)
		}
	})
}

func TestExpiredOffsetsAreSetToTheTimeOfTheStop(t *testing.T) {
	t.Parallel()
	withIncident(t, countingValues(), func(x *incident) {
		stopped := time.Now()
		x.send("cd")
		x.expireOffsets()
		x.refused("words", "app-counts-repartition", "offsets.retention.minutes", "twice", "at the cost", "set the offsets")
		x.setOffsets(x.Admin.ListOffsetsAfterMilli(x.T.Context(), stopped.UnixMilli(), "words"))
		x.setOffsets(x.Admin.ListEndOffsets(x.T.Context(), "app-counts-repartition"))
		x.accept("moved offsets")
		x.equalsBatch("aabcd")
	})
}

func TestExpiredOffsetsThatAreOnlyAcceptedCountTwice(t *testing.T) {
	t.Parallel()
	withIncident(t, counting(), func(x *incident) {
		x.expireOffsets()
		x.accept("missing offsets")
		x.equalsBatch("aabaab")
	})
}

func TestInputThatWasDeletedUnreadIsSteppedOver(t *testing.T) {
	t.Parallel()
	withIncident(t, counting(), func(x *incident) {
		x.send("c")
		x.deleteRecords("words")
		x.send("d")
		x.refused("at the cost of the deleted records", "earliest", "AllowMovedOffsets")
		x.setOffsets(x.Admin.ListStartOffsets(x.T.Context(), "words"))
		x.accept("moved offsets")
		x.equalsBatch("aabd")
	})
}

func TestAcceptedRollbackStaysVisible(t *testing.T) {
	t.Parallel()
	withIncident(t, counting(), func(x *incident) {
		x.version(shouting(), x.c, "c=c")
		x.refused("at the cost of the records in between", "AllowMovedOffsets")
		x.accept("state that was left behind")
		x.equalsBatch("aab")
	})
}

func TestAcceptedUnreadRecordsStayVisible(t *testing.T) {
	t.Parallel()
	withIncident(t, countingValues(), func(x *incident) {
		x.Send("app-counts-repartition", "c=c")
		x.b = topology.NewUnordered()
		x.b.Stream(words).GroupBy(keepLater, topology.Shared("other")).Count("counts", store.FiniteKeys(1000)).To(totals)
		x.refused("unprocessed records", "drain")
		x.accept("unread records")
		x.equalsBatch("aab")
	})
}

func TestStoreOfDeletedChangelogIsSetAside(t *testing.T) {
	t.Parallel()
	withIncident(t, counting(), func(x *incident) {
		dir := x.c.StateDir
		x.deleteTopics("app-counts-changelog")
		x.refused("last copy", "#a-deleted-changelog")
		x.accept("a new changelog")
		x.isSetAside(dir)
		x.equalsBatch("")

		x.c.StateDir = dir
		r := x.Start(x.b, x.c).Ready()
		hasNotice := func() bool { return noticeSays(r.App.Health(), "last copy") }
		if !x.Until(time.Second, hasNotice) {
			x.T.Error("a later start has no notice")
		}
		x.OK(os.RemoveAll(filepath.Join(dir, "app", "aside")))
		if !x.Until(2*time.Minute, func() bool { return !hasNotice() }) {
			x.T.Error("the notice stays without the directory")
		}
	})
}

func TestStoreOfTruncatedChangelogIsSetAside(t *testing.T) {
	t.Parallel()
	withIncident(t, counting(), func(x *incident) {
		x.version(counting(), x.Config("app"), "c=c")
		x.deleteRecords("app-counts-changelog")
		x.refused("has lost its records", "restore a savepoint")
		x.isSetAside(x.c.StateDir)
		x.reset()
		x.equalsBatch("aabc")
	})
}

func TestStateOfGrownInputIsKept(t *testing.T) {
	t.Parallel()
	byKey, byValue, one := topology.NewUnordered(), topology.NewUnordered(), topology.Partitions(1)
	byKey.Stream(words).Repartition("as-before", one).GroupByKey().Count("counts", store.FiniteKeys(1000)).To(totals)
	byValue.Stream(words).GroupBy(keepLater, one).Count("counts", store.FiniteKeys(1000)).To(totals)
	for before, after := range map[*topology.Builder]*topology.Builder{counting(): byKey, countingValues(): byValue} {
		withIncident(t, before, func(x *incident) {
			x.growInput()
			x.send("abcd")
			if after == byKey {
				x.refused("topology.Partitions(1)")
			}
			x.b = after
			x.equalsBatch("aababcd")
		})
	}
}

func TestResetCountsWhatTheInputRetains(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(*incident){
		"moved offsets":     func(x *incident) { x.moveOffset(1, false) },
		"expired offsets":   (*incident).expireOffsets,
		"deleted changelog": func(x *incident) { x.deleteTopics("app-counts-changelog") },
		"rollback":          func(x *incident) { x.version(shouting(), x.c) },
	} {
		t.Run(name, func(t *testing.T) {
			withIncident(t, countingValues(), func(x *incident) {
				x.deleteRecords("words")
				x.send("ac")
				harm(x)
				x.refused("docs/")
				x.reset()
				x.equalsBatch("ac")
			})
		})
	}
}

func TestTombstoneInChangelogOfStoppedApplicationErasesRow(t *testing.T) {
	t.Parallel()
	withIncident(t, counting(), func(x *incident) {
		x.SendN(1, func(int) *kgo.Record { return &kgo.Record{Topic: "app-counts-changelog", Key: []byte("a")} })
		x.equalsBatch("b")
	})
}

func TestDeletedInputIsCreatedAgain(t *testing.T) {
	t.Parallel()
	withIncident(t, countingValues(), func(x *incident) {
		stopped := time.Now()
		x.send("c")
		_, err := x.Admin.DeleteOffsets(x.T.Context(), "app", kadm.TopicsSet{"words": {0: {}}}) // as brokers do
		x.OK(err)
		x.deleteTopics("words")
		x.refused("words", "create")
		x.Create("words", 1)
		x.send("dddd")
		x.refused("words", "at the cost", "set the offsets", "#expired-offsets")
		x.setOffsets(x.Admin.ListOffsetsAfterMilli(x.T.Context(), stopped.UnixMilli(), "words"))
		x.setOffsets(x.Admin.ListEndOffsets(x.T.Context(), "app-counts-repartition"))
		x.accept("moved offsets")
		x.equalsBatch("aabdddd")
	})
}

// The input had "aabcc". After an unclean election it has "a", and then gets "ddd".
func TestLostInputIsSentAgainFromTheOffsetOfTheNotice(t *testing.T) {
	t.Parallel()
	withIncident(t, counting(), func(x *incident) {
		const before = "aabcc"
		committed, err := x.Admin.FetchOffsets(x.T.Context(), "app")
		x.OK(err)
		x.deleteTopics("words")
		x.Create("words", 1)
		x.send("addd")
		x.OK(x.Admin.CommitAllOffsets(x.T.Context(), "app", committed.Offsets()))
		stop := x.truncated("words", 1)
		_, advice, _ := strings.Cut(fmt.Sprint(x.run().Notices), "send again what was at offset")
		stop()
		var from int
		_, err = fmt.Sscan(advice, &from)
		x.OK(err)
		x.send(before[from:])
		x.equalsBatch(before + "ddd")
	})
}

func TestWrongCleanupPolicyIsSetAsPrinted(t *testing.T) {
	t.Parallel()
	command := regexp.MustCompile(`--entity-name (\S+) --add-config '(\S+)=(\S+)'`)
	for name, c := range map[string]struct {
		topic, policy string
		hasLostRows   bool
	}{
		"changelog":           {"app-counts-changelog", "delete", false},
		"changelog lost rows": {"app-counts-changelog", "delete", true},
		"repartition topic":   {"app-counts-repartition", "compact", false},
	} {
		t.Run(name, func(t *testing.T) {
			withIncident(t, countingValues(), func(x *incident) {
				set := func(topic, key, value string) {
					_, err := x.Admin.AlterTopicConfigs(x.T.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, topic)
					x.OK(err)
				}
				if set(c.topic, "cleanup.policy", c.policy); c.hasLostRows {
					x.deleteRecords(c.topic)
					x.refused("are lost", "a reset builds the state again")
				}
				x.c.StateDir = x.T.TempDir()
				printed := command.FindStringSubmatch(x.refused("cleanup.policy is "+c.policy, "--add-config").Error())
				if set(printed[1], printed[2], printed[3]); c.hasLostRows {
					x.refused("has lost its records before offset 3")
					x.reset()
				}
				x.equalsBatch("aab")
			})
		})
	}
}
