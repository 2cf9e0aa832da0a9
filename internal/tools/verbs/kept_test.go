//go:build scenarios

package verbs_test

import (
	"encoding/json/v2"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const keptTopic = "shop-dropped-topic"

// billing joins orders with customers, and counts the bills of each.
type billing struct {
	binary
	w *apptest.World
}

func declareBilling() *topology.Builder {
	b := topology.NewStrict(time.Second)
	customers := b.Table("customers", tallyTopic("customers"), store.FiniteKeys(9))
	bills := b.Stream(tallyTopic("orders")).JoinTable(customers, func(order, city string) string {
		return order + " to " + city
	}, topology.Named("bill"))
	bills.To(tallyTopic("bills"))
	bills.GroupByKey().Count("counts", store.FiniteKeys(9))
	b.Stream(tallyTopic("parcels")).GroupByKey().Count("parcel-counts", store.FiniteKeys(9))
	return b
}

func withBilling(t *testing.T, body func(billing)) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"orders": 1, "customers": 1, "parcels": 1, "bills": 1}, func(w *apptest.World) {
		body(billing{binaryOf(w, "shop", declareBilling), w})
	})
}

// withServedBilling is withBilling for one start of an instance that serves HTTP.
func withServedBilling(t *testing.T, body func(billing)) {
	withBilling(t, func(b billing) {
		served, server := b.servingAt(b.w, 7001)
		defer server.Close()
		served.Config.HTTP.WriteToken, served.Config.HTTP.ShowRecords = "write", "always"
		body(billing{served, b.w})
	})
}

// send produces a record of the present time, and waits until it is processed. An empty key is
// null.
func (b billing) send(topic, key, value string) {
	r := &kgo.Record{Topic: topic, Value: []byte(value)}
	if key != "" {
		r.Key = []byte(key)
	}
	b.w.SendAtOnce(r)
	b.w.Wait(10 * time.Second)
}

// lists checks the value, the reason and the state of each letter.
func (b billing) lists(want ...string) (letters []dlq.Letter) {
	b.t.Helper()
	b.provenReadOnly().ok("dlq", "list", "-o", "json").decode(&letters)
	var got []string
	for _, l := range letters {
		got = append(got, fmt.Sprint(strings.Trim(string(l.Value), `"`), " ", l.Reason, " ", l.State))
	}
	if !slices.Equal(got, want) {
		b.t.Fatalf("letters %q, want %q", got, want)
	}
	return letters
}

func (b billing) hasBilled(want ...string) {
	b.t.Helper()
	b.w.Wait(10 * time.Second)
	var got []string
	for _, r := range b.w.Read("bills") {
		got = append(got, string(r.Value))
	}
	if !slices.Equal(got, want) {
		b.t.Errorf("bills %q, want %q", got, want)
	}
}

func (b billing) page() (shown overview.DeadLetters) {
	b.t.Helper()
	request, err := http.NewRequest("GET", b.Config.HTTP.URL+"/kolk/api/v1/dead-letters", nil)
	b.w.OK(err)
	request.Header.Set("Authorization", "Bearer "+b.Config.HTTP.Token)
	response, err := b.Config.HTTP.Transport.RoundTrip(request)
	b.w.OK(err)
	defer response.Body.Close()
	b.w.OK(json.UnmarshalRead(response.Body, &shown))
	return shown
}

func (b billing) retention() string {
	found, err := cluster.ReadSettings(b.t.Context(), b.w.Client, keptTopic)
	b.w.OK(err)
	return found[keptTopic].RetentionMs.Text
}

func (b billing) setRetention(topic, ms string) {
	_, err := b.w.Admin.AlterTopicConfigs(b.t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: &ms}}, topic)
	b.w.OK(err)
}

func TestKeptRecordIsReplayedOnlyByIDOrReason(t *testing.T) {
	withServedBilling(t, func(b billing) {
		var deadLetters atomic.Int64
		b.Config.Hooks = &kolk.Hooks{OnDeadLetter: func(string, error) { deadLetters.Add(1) }}
		b.ok("dlq", "list").says("There are no dead letters.")
		b.whileRunning(func() {
			b.send("orders", "ann", "tea")
			b.send("orders", "bo", "jam")
			b.send("orders", "", "oil")
			b.send("customers", "ann", "Bonn")
			b.send("customers", "bo", "Oslo")
			letters := b.lists("tea no_row kept", "jam no_row kept", "oil null_key kept")
			if l := letters[0]; l.Node != "bill" || l.Source != "orders/0@0" {
				t.Errorf("the first letter: %+v", l)
			}
			if shown := b.page(); len(shown.Kept) != 3 || len(shown.Letters) != 0 || shown.Command != "" ||
				!strings.HasSuffix(shown.KeptCommand, "--reason no_row,null_key") {
				t.Errorf("the page: %+v", shown)
			}
			b.ok("status").says("dlq list --reason no_row")

			b.ok("dlq", "replay", "--execute").says("sent: 0.", "their IDs or --reason")
			b.ok("dlq", "replay", "--state", "kept,risky", "--except", letters[0].ID, "--execute").says("sent: 0.")
			b.exits(verbs.Usage, "dlq", "replay", "--reason", "norow").says("no_row")
			b.ok("dlq", "replay", letters[1].ID, "--execute").says("sent: 1.")
			b.hasBilled("jam to Oslo")
			b.ok("dlq", "replay", "--reason", "no_row", "--execute").says("sent: 1.")
			b.ok("dlq", "replay", "--reason", "no_row", "--execute").says("sent: 0.")
			b.hasBilled("jam to Oslo", "tea to Bonn")
			b.ok("dlq", "dismiss", "--reason", "null_key", "--execute").says("dismissed: 1.")
			b.lists("tea no_row replayed", "jam no_row replayed", "oil null_key dismissed")
		})
		orders := b.w.Read("orders")
		if original, replayed := orders[0], orders[4]; !replayed.Timestamp.Equal(original.Timestamp) ||
			slices.ContainsFunc(replayed.Headers, func(h kgo.RecordHeader) bool { return h.Key == "kolk.time" }) {
			t.Errorf("the copy of %+v is %+v", original, replayed)
		}
		if n := deadLetters.Load(); n > 0 {
			t.Errorf("%d kept records were reported as dead letters", n)
		}
	})
}

func TestKeptRecordWithAFutureDateHasTheTimeOfWriting(t *testing.T) {
	withBilling(t, func(b billing) {
		b.whileRunning(func() {
			date := time.Now().Add(30 * time.Minute).Truncate(time.Second)
			b.w.SendAtOnce(&kgo.Record{Topic: "orders", Key: []byte("ann"), Value: []byte("tea"), Timestamp: date})
			b.w.Wait(10 * time.Second)
			if l := b.lists("tea ahead dropped")[0]; !l.Time.Equal(date) {
				t.Errorf("it is listed at %v, want %v", l.Time, date)
			}
			if at := b.w.Read(keptTopic)[0].Timestamp; at.After(time.Now()) {
				t.Errorf("its timestamp is %v, so retention would not delete it in time", at)
			}
			b.ok("dlq", "replay", "--reason", "ahead", "--execute").says("sent: 0.", "would be dropped")
		})
	})
}

func TestListReadsOnlyTheNewestKeptRecordsUnlessAsked(t *testing.T) {
	withBilling(t, func(b billing) {
		const misses = dlq.KeptTail + 200
		b.whileRunning(func() {
			b.w.SendN(misses, func(int) *kgo.Record {
				return &kgo.Record{Topic: "orders", Key: []byte("ann"), Value: []byte("tea")}
			})
			b.w.Wait(10 * time.Second)
		})
		var all, newest []dlq.Letter
		b.ok("dlq", "list", "--show", "0", "-o", "json", "--reason", "no_row").decode(&all)
		b.ok("dlq", "list", "--show", "0", "-o", "json").decode(&newest)
		if len(all) != misses || len(newest) == 0 || len(newest) > dlq.KeptTail {
			t.Fatalf("%d are listed by reason and %d without, want %d and up to %d",
				len(all), len(newest), misses, dlq.KeptTail)
		}
		if got, want := newest[len(newest)-1].ID, all[misses-1].ID; got != want {
			t.Errorf("the list ends with %s, want %s", got, want)
		}
		b.ok("dlq", "list").says("--reason reads all")
		b.ok("dlq", "list", "--state", "waiting").says("Dropped records are left out").lacks("would be dropped")
	})
}

func TestKeptRecordWithAFutureDateInItsValueIsHeld(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		nextYear := time.Now().AddDate(1, 0, 0).Truncate(time.Second)
		b := billing{binaryOf(w, "shop", func() *topology.Builder {
			b := topology.NewStrict(time.Second)
			dated := tallyTopic("in").TimedBy(func(_, _ string) time.Time { return nextYear })
			b.Stream(dated).GroupByKey().Count("n", store.TTL(time.Hour))
			return b
		}), w}
		b.whileRunning(func() {
			b.send("in", "ann", "tea")
			if l := b.lists("tea ahead dropped")[0]; !l.Time.Equal(nextYear) {
				t.Errorf("it is listed at %v, want next year", l.Time)
			}
			b.ok("dlq", "replay", "--reason", "ahead", "--execute").says("sent: 0.")
		})
	})
}

func TestKeptRecordThatIsOlderThanItsRowIsHeld(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"orders": 1, "prices": 1, "bills": 1}, func(w *apptest.World) {
		b := billing{binaryOf(w, "shop", func() *topology.Builder {
			b := topology.NewStrict(time.Second)
			prices := b.VersionedTable("prices", tallyTopic("prices"), store.FiniteKeys(9), time.Hour)
			b.Stream(tallyTopic("orders")).JoinAsOf(prices, func(_, price string) string { return price }).
				To(tallyTopic("bills"))
			return b
		}), w}
		b.whileRunning(func() {
			early := time.Now()
			w.Wait(time.Minute)
			b.send("prices", "tea", "200")
			w.SendAtOnce(&kgo.Record{Topic: "orders", Key: []byte("tea"), Value: []byte("1"), Timestamp: early})
			w.Wait(10 * time.Second)
			b.lists("1 row_newer dropped")
			b.ok("dlq", "list").says("backdated")
			b.ok("dlq", "replay", "--reason", "row_newer", "--execute").says("sent: 0.")

			b.send("orders", "rice", "2")
			b.send("prices", "rice", "50")
			b.lists("1 row_newer dropped", "2 no_row dropped")
			b.ok("dlq", "replay", "--reason", "no_row", "--execute").says("sent: 0.")

			w.SendAtOnce(&kgo.Record{Topic: "prices", Key: []byte("rice"), Value: []byte("40"), Timestamp: early})
			w.Wait(10 * time.Second)
			b.lists("1 row_newer dropped", "2 no_row kept")
			b.ok("dlq", "replay", "--reason", "no_row", "--execute").says("sent: 1.")
			b.hasBilled("40")
		})
	})
}

func TestKeptRecordThatIsTooLargeStopsNothing(t *testing.T) {
	withBilling(t, func(b billing) {
		b.w.Create(keptTopic, 3, "max.message.bytes", "2000")
		b.whileRunning(func() {
			var noise strings.Builder
			for i := range 2000 {
				fmt.Fprintf(&noise, "%x", uint32(i)*2654435761)
			}
			b.send("customers", "bo", "Oslo")
			b.send("orders", "ann", noise.String())
			b.send("orders", "bo", "jam")
			b.hasBilled("jam to Oslo")
			b.ok("dlq", "list").says("orders/0@0", "no_row", "too large")
			b.ok("dlq", "replay", "--reason", "no_row", "--execute").says("sent: 0.")
		})
	})
}

func TestKeptRecordOfAnErasedKeyIsNeitherShownNorReplayed(t *testing.T) {
	withServedBilling(t, func(b billing) {
		b.whileRunning(func() {
			b.send("orders", "ann", "tea")
			b.send("orders", "bo", "jam")
			b.send("customers", "ann", "Bonn")
			b.send("parcels", "bo", "box")
			id := b.lists("tea no_row kept", "jam no_row dropped")[0].ID
			b.ok("state", "erase", "customers", "ann", "--execute").says(keptTopic)
			b.ok("state", "erase", "parcel-counts", "bo", "--execute") // no order meets that store
			b.w.Wait(time.Second)
			b.send("orders", "ann", "oil")
			b.lists("jam no_row dropped", "oil no_row dropped")
			b.ok("dlq", "replay", id, "--execute").says("sent: 0.", "keys were erased").lacks("tea")
			if shown := b.page(); len(shown.Kept) != 2 {
				t.Errorf("the page: %+v", shown)
			}
		})
	})
}

func TestKeptRecordsFromBeforeAResetAreHeldBack(t *testing.T) {
	for name, knowsTopic := range map[string]bool{"this release": true, "0.7.0": false} {
		t.Run(name, func(t *testing.T) {
			withBilling(t, func(b billing) {
				b.whileRunning(func() { b.send("orders", "ann", "tea") })
				b.ok("reset", "--execute").says(keptTopic, "dropped records")
				if !knowsTopic { // its reset leaves no entry in the ledger
					_, err := b.w.Admin.DeleteTopic(b.t.Context(), "shop-replayed-topic")
					b.w.OK(err)
				}
				b.lists("tea no_row before-reset")
				b.whileRunning(func() { b.send("customers", "ann", "Bonn") })
				b.lists("tea no_row before-reset", "tea no_row kept")
			})
		})
	}
}

func TestBackfillThatDropsAKeptRecordAgainHasNotCountedIt(t *testing.T) {
	withBilling(t, func(b billing) {
		b.whileRunning(func() {
			b.send("orders", "ann", "tea")
			b.send("customers", "ann", "Bonn")
			b.send("orders", "ann", "jam")
			b.ok("backfill", "counts", "--no-save", "--execute")
			b.w.Wait(10 * time.Second)
			b.lists("tea no_row kept")
		})
	})
}

func TestKeptRecordsStayNoLongerThanTheInputs(t *testing.T) {
	const hour, day, week = "3600000", "86400000", "604800000"
	withBilling(t, func(b billing) {
		b.ok("topics").says(keptTopic, "retention.ms="+week)
		b.ok("topics", "--acls", "run").says(keptTopic)
		starts := func(want string) {
			t.Helper()
			b.whileRunning(func() { b.w.Wait(time.Second) })
			if got := b.retention(); got != want {
				t.Errorf("retention.ms is %s, want %s", got, want)
			}
		}
		b.setRetention("orders", day)
		starts(day)
		b.setRetention("parcels", hour)
		b.ok("plan").says(keptTopic, "the next start lowers it")
		starts(hour)
		configs, err := b.w.Admin.DescribeTopicConfigs(b.t.Context(), keptTopic)
		b.w.OK(err)
		isShort := func(c kadm.Config) bool { return c.Key == "segment.ms" && c.MaybeValue() == "600000" }
		if !slices.ContainsFunc(configs[0].Configs, isShort) {
			t.Error("segment.ms is not ten minutes, so records would outlive the input by far")
		}
		for _, topic := range []string{"orders", "parcels", "customers", keptTopic} {
			b.setRetention(topic, "-1")
		}
		starts("-1")
	})
}

func TestFirstUpgradeIsRefusedIfAPatternMatchesTheKeptRecords(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"shop-in": 1, "out": 1}, func(w *apptest.World) {
		b := binaryOf(w, "shop", func() *topology.Builder {
			b := topology.New()
			b.StreamMatching(tallyTopic("all"), "shop-.*", 1).To(tallyTopic("out"))
			return b
		})
		w.Send("shop-in", "a=b")
		dlqRun(w, b) // a new application needs no step
		_, err := w.Admin.DeleteTopic(w.T.Context(), keptTopic)
		w.OK(err)
		b.exits(verbs.Negative, "plan").says(keptTopic, "0.7.0", "create the topic")
		w.Create(keptTopic, 1)
		b.ok("plan")
	})
}
