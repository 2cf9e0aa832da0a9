//go:build scenarios

package backfills

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/tools/backfilled"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// letterShop sums orders times prices in "s". Its old build fails for an order of 100.
type letterShop struct {
	*world
	alwaysFails  int64 // an order for which the new build fails too
	repartitions bool  // before the failure
	hasCount     bool  // a second store downstream
	hasHours     bool  // a windowed store downstream
	lacksTotal   bool  // there is no store "s"
	hasSink      bool  // beside the stores
	isSorted     bool  // the orders pass a sorting topic
	renames      bool  // the fix gives the failed operator another name
}

func (s *letterShop) declare(b build) {
	input, customers := usage, topology.NewTopic("customers", serde.String(), serde.String())
	if s.isSorted {
		input, customers = usage.TimedByTimestamp(), customers.TimedByTimestamp()
	}
	orders, alwaysFails := b.Stream(input), s.alwaysFails
	if s.repartitions {
		orders = orders.Repartition("again")
	}
	if s.renames {
		orders = orders.MapValues(func(n int64) int64 {
			if b.isOld && n == 100 {
				panic("too many")
			}
			return n
		}, topology.Named(fmt.Sprint("check-", b.isOld)))
	}
	prices := b.Table("prices", customers, few)
	joined := orders.JoinTable(prices, func(n int64, price string) int64 {
		if n == alwaysFails || b.isOld && n == 100 {
			panic("too many")
		}
		return n * int64(price[0]-'0')
	})
	if s.hasSink {
		joined.To(output[string, int64](b, ".finals"))
	}
	priced := joined.GroupByKey()
	if s.hasHours {
		priced.Windowed(hourly).Reduce("hours", sum)
	}
	if !s.lacksTotal {
		priced.Reduce("s", few, sum).To(output[string, int64](b, ".table"))
	}
	if s.hasCount {
		priced.Count("calls", few)
	}
}

// withLetter has a price of 2, an order of 1, and the letter of an order of 100. The fix is
// deployed.
func withLetter(t *testing.T, name string, s letterShop, body func(*letterShop)) {
	inWorld(t, name, s.declare, func(w *world) {
		s.world, w.isOrdered = w, true
		w.now = w.now.Truncate(time.Hour)
		if s.isSorted {
			w.delay = 8 * time.Second
		}
		w.Create("dead", 1)
		w.change = func(service *verbs.Service) { service.Config.OnProcessError = topology.DeadLetter("dead") }
		s.put("customers", "2")
		s.deploy(true)
		s.put("usage", "1")
		s.put("usage", "100")
		s.deploy(false)
		body(&s)
	})
}

func (s *letterShop) deploy(isOld bool) {
	s.stop()
	c := s.config()
	c.OnProcessError = topology.DeadLetter("dead")
	s.add(c, isOld)
}

func (s *letterShop) put(topic, value string) {
	s.now = s.now.Add(time.Minute)
	s.SendAtOnce(&kgo.Record{Topic: topic, Key: []byte("tea"), Value: []byte(value), Timestamp: s.now})
	s.Wait(10 * time.Second)
}

// replays checks how many letters a replay sends, and the total afterwards.
func (s *letterShop) replays(flags string, sent, total int, texts ...string) {
	s.T.Helper()
	s.exits(0, "dlq replay --execute "+flags, append(texts, fmt.Sprintf("Letters sent: %d.", sent))...)
	s.Wait(20 * time.Second)
	if got := s.rows("app.table")[`"tea"`]; got != fmt.Sprint(total) {
		s.T.Errorf("the total is %s, want %d", got, total)
	}
}

// retainOnly sends an order, and removes the earlier ones, as retention does.
func (s *letterShop) retainOnly(order string) {
	ends, err := s.Admin.ListEndOffsets(s.T.Context(), "usage")
	s.OK(err)
	s.put("usage", order)
	_, err = s.Admin.DeleteRecords(s.T.Context(), ends.Offsets())
	s.OK(err)
}

func (s *letterShop) save() string {
	dir := s.T.TempDir()
	s.exits(0, "savepoint create --execute "+dir)
	return dir
}

func (s *letterShop) restore(dir string) {
	s.stop()
	s.exits(0, "reset --execute")
	s.exits(0, "savepoint restore --execute "+dir)
	s.deploy(false)
}

// replaceNotes overwrites the notes of all backfills. nil deletes them.
func (s *letterShop) replaceNotes(value []byte) {
	for _, r := range s.Read(control.Topic("app")) {
		if strings.HasPrefix(string(r.Key), backfilled.Prefix) {
			s.SendAtOnce(&kgo.Record{Topic: r.Topic, Key: r.Key, Value: value})
		}
	}
}

// replayAsRelease7 replays the letter of the order of 100 without naming its original.
func (s *letterShop) replayAsRelease7() {
	s.exits(0, "dlq dismiss dead/0@0 --execute") // for the key of the entry
	entry := s.Read("app-replayed-topic")[0]
	s.SendAtOnce(&kgo.Record{Topic: entry.Topic, Key: entry.Key, Value: []byte("{}")},
		&kgo.Record{Topic: "usage", Key: []byte("tea"), Value: []byte("100"), Timestamp: s.now,
			Headers: []kgo.RecordHeader{{Key: dlq.ReplayHeader, Value: []byte("dead/0@0")}}})
}

const isCounted = `counts twice in "s", whose backfill has counted it: dismiss it`

// The offsets of the input are past an order that waits to be sorted, and it fails only afterwards.
func TestLetterOfARecordThatWasWaitingToBeSorted(t *testing.T) {
	const isDoubted = `may count twice in "s"`
	sendWaiting := func(s *letterShop, order string) {
		s.exits(0, "dlq dismiss dead/0@0 --execute")
		s.SendAtOnce(&kgo.Record{Topic: "usage", Key: []byte("tea"), Value: []byte(order)})
		s.Wait(time.Second)
	}
	withLetter(t, "at the savepoint", letterShop{isSorted: true}, func(s *letterShop) {
		s.deploy(true)
		sendWaiting(s, "100")
		start := s.save()
		s.Wait(20 * time.Second)
		s.deploy(false)
		s.exits(0, execute+"s --start "+start)
		s.replays("", 0, 202, isDoubted)
	})
	// The offset of the failed order is after the committed one.
	failBehindWaiting := func(s *letterShop) {
		s.deploy(true)
		s.exits(0, "dlq dismiss dead/0@0 --execute")
		order := func(value string, age time.Duration) *kgo.Record {
			return &kgo.Record{Topic: "usage", Key: []byte("tea"), Value: []byte(value), Timestamp: time.Now().Add(-age)}
		}
		s.SendAtOnce(order("2", 0), order("100", 5*time.Second))
		for i := 0; i < 20 && len(s.Read("dead")) < 2; i++ { // a quiet partition would hold both orders back
			for _, topic := range []string{"usage", "customers"} {
				for key := range 6 {
					s.SendAtOnce(&kgo.Record{Topic: topic, Key: fmt.Append(nil, "c", key), Value: []byte("1")})
				}
			}
			s.Wait(time.Second)
		}
		if got := len(s.Read("dead")); got != 2 {
			t.Errorf("there are %d letters, want 2", got)
		}
	}
	withLetter(t, "behind one in the savepoint", letterShop{isSorted: true, repartitions: true}, func(s *letterShop) {
		failBehindWaiting(s)
		start := s.save()
		s.Wait(20 * time.Second)
		s.deploy(false)
		s.exits(0, execute+"s --start "+start)
		s.replays("", 0, 6, isDoubted)
	})
	withLetter(t, "behind one in the pause of --all", letterShop{isSorted: true, repartitions: true}, func(s *letterShop) {
		failBehindWaiting(s)
		s.deploy(false)
		s.repair("")
		s.Wait(20 * time.Second)
		s.replays("", 0, 406, isDoubted) // with the dismissed order
	})
	withLetter(t, "at the pause", letterShop{isSorted: true, alwaysFails: 7}, func(s *letterShop) {
		sendWaiting(s, "7")
		s.exits(0, execute+"s")
		s.Wait(20 * time.Second)
		s.replays("", 0, 202, isDoubted)
	})
}

func TestLetterThatABackfillHasCountedIsHeldBack(t *testing.T) {
	for name, shop := range map[string]letterShop{"input": {}, "repartition topic": {repartitions: true}} {
		withLetter(t, name, shop, func(s *letterShop) {
			s.exits(0, execute+"s")
			s.replays("", 0, 202, isCounted, "1 risky: a backfill has counted them, so do not replay them")

			s.deploy(true) // a later letter, whose event time is before the backfill too
			s.put("usage", "100")
			s.deploy(false)
			s.replays("", 1, 402, isCounted)
		})
	}
	withLetter(t, "some stores", letterShop{hasCount: true}, func(s *letterShop) {
		s.exits(0, execute+"s")
		s.replays("", 0, 202, `counts twice in "s", whose backfill has counted it: backfill "calls" too, then dismiss it`)
		s.exits(0, execute+"calls")
		s.exits(0, "dlq list", `counts twice in "s", "calls", whose backfill has counted it: dismiss it`)
	})
	withLetter(t, "renamed operator", letterShop{renames: true}, func(s *letterShop) {
		s.exits(0, execute+"s")
		s.replays("", 0, 202, isCounted, "so do not replay them")
	})
	withLetter(t, "output beside the store", letterShop{hasSink: true}, func(s *letterShop) {
		s.exits(0, execute+"s")
		s.replays("", 0, 202, `has counted it: get the record to "app.finals" yourself, then dismiss it`)
	})
	withLetter(t, "kept window", letterShop{hasHours: true}, func(s *letterShop) {
		s.exits(0, execute+"hours s")
		s.retainOnly("3")
		s.exits(0, execute+"hours"+accepting, "Kept: ")
		s.replays("", 0, 208, `counts twice in "s", whose backfill has counted it: check "hours" with `)
	})
	withLetter(t, "erased key", letterShop{}, func(s *letterShop) {
		s.exits(0, erase+"s tea")
		s.exits(0, execute+"s")
		s.exits(0, "dlq replay --execute", `may count twice in "s"`, "Letters sent: 0.")
	})
	withLetter(t, "in a savepoint", letterShop{}, func(s *letterShop) {
		s.exits(0, execute+"s")
		dir := s.save()
		s.exits(0, execute+"s --start "+dir)
		s.replays("", 0, 202, isCounted)
		s.restore(dir)
		s.replays("--state before-reset", 0, 202, isCounted)
	})
	withLetter(t, "no note, as after 0.5.0", letterShop{}, func(s *letterShop) {
		s.exits(0, execute+"s")
		s.replaceNotes(nil)
		s.replays("", 0, 202, `may count twice in "s"`, "1 risky")
		s.exits(0, "dlq dismiss --state risky --execute")

		s.now = time.Now()
		s.deploy(true)
		s.put("usage", "100")
		s.deploy(false)
		s.replays("", 1, 402)
	})
	withLetter(t, "damaged note", letterShop{}, func(s *letterShop) {
		s.exits(0, execute+"s")
		s.replaceNotes([]byte("{"))
		s.replays("", 0, 202, `may count twice in "s"`)
	})
	withLetter(t, "damaged note of another backfill", letterShop{}, func(s *letterShop) {
		s.exits(0, execute+"s")
		for stamp := range 100 { // notes are read in any order, and one of these should come first
			key := fmt.Append(nil, backfilled.Prefix, stamp)
			s.SendAtOnce(&kgo.Record{Topic: control.Topic("app"), Key: key, Value: []byte("{")})
		}
		s.replays("", 0, 202, isCounted)
	})
}

// 0.5.0 leaves no note of a backfill.
func TestLetterIsHeldAfterABackfillWithoutANote(t *testing.T) {
	withLetter(t, "before the savepoint", letterShop{}, func(s *letterShop) {
		s.exits(0, execute+"s --start "+s.save())
		s.replaceNotes(nil)
		s.exits(0, "dlq replay --execute", "Letters sent: 0.", `may count twice in "s"`)
		s.replays("--state risky", 1, 202)
	})
}

func TestLetterThatNoBackfillHasCountedIsReplayed(t *testing.T) {
	for name, shop := range map[string]letterShop{"input": {}, "repartition topic": {repartitions: true}} {
		shop.alwaysFails = 7
		withLetter(t, "failed again in "+name, shop, func(s *letterShop) {
			s.put("usage", "7")
			s.exits(0, execute+"s")
			s.alwaysFails = 0
			s.deploy(false)
			s.replays("", 1, 216, isCounted)
		})
		withLetter(t, "skipped in "+name, shop, func(s *letterShop) {
			s.put("usage", "7")
			sendsLetters := s.change
			s.change = func(service *verbs.Service) { service.Config.OnProcessError = topology.Skip }
			s.exits(0, execute+"s")
			s.change, s.alwaysFails = sendsLetters, 0
			s.deploy(false)
			s.replays("", 1, 216, isCounted)
		})
		withLetter(t, "before the savepoint in "+name, shop, func(s *letterShop) {
			s.exits(0, execute+"s --start "+s.save())
			s.replays("", 1, 202)
		})
	}
	withLetter(t, "removed by retention", letterShop{}, func(s *letterShop) {
		s.retainOnly("3")
		s.exits(0, execute+"s --allow-missing-history")
		s.replays("", 1, 206)
	})
	withLetter(t, "a restore has undone it", letterShop{}, func(s *letterShop) {
		dir := s.save()
		s.exits(0, execute+"s")
		s.restore(dir)
		s.replays("--state before-reset", 1, 202)
	})
}

func TestReplayHoldsALetterWhoseRowHasChanged(t *testing.T) {
	withLetter(t, "price", letterShop{}, func(s *letterShop) {
		if _, text := s.command(s.T.Context(), "dlq list"); strings.Contains(text, "risky") {
			s.T.Errorf("no price has changed: %s", text)
		}
		s.put("customers", "9")
		s.exits(0, "dlq replay --execute", "Letters sent: 0.", `joins a row of "prices" that has changed`, "backfill instead")
		s.replays("--state risky", 1, 902)
	})
}

func TestBackfillAfterAReplayCountsOnce(t *testing.T) {
	withLetter(t, "read", letterShop{}, func(s *letterShop) {
		s.replays("", 1, 202)
		s.exits(0, execute+"s")
		s.replays("", 0, 202)
	})
	withLetter(t, "unread", letterShop{}, func(s *letterShop) {
		s.stop()
		s.exits(0, "dlq replay --execute", "Letters sent: 1.")
		s.exits(0, execute+"s")
		s.deploy(false)
		s.replays("", 0, 202)
	})
	withLetter(t, "unread, from 0.7.0", letterShop{}, func(s *letterShop) {
		s.stop()
		dir := s.save()
		s.replayAsRelease7()
		const why = "usage has replayed dead letters"
		s.exits(0, "backfill --no-save s", "Not checked yet: "+why)
		s.exits(verbs.Negative, execute+"s", why, "--allow-missing-history")
		s.exits(0, execute+"s"+accepting, "Accepted: "+why)
		s.exits(0, execute+"s --start "+dir) // this one does not count the original
		s.deploy(false)
		s.replays("", 0, 202)
	})
	withLetter(t, "unread and late", letterShop{hasHours: true, lacksTotal: true}, func(s *letterShop) {
		s.now = s.now.Add(5 * time.Hour)
		s.put("usage", "3")
		s.stop()
		s.exits(0, "dlq replay --execute --state dropped", "Letters sent: 1.")
		s.exits(0, execute+"hours")
	})
	withLetter(t, "repartition topic", letterShop{repartitions: true}, func(s *letterShop) {
		s.replays("", 1, 202)
		s.exits(0, execute+"s")
		s.replays("", 0, 202)
	})
}

func TestBackfillThatMayNotReadTheReplaysToARepartitionTopicIsRefused(t *testing.T) {
	withLetter(t, "denied", letterShop{repartitions: true}, func(s *letterShop) {
		deny := func() *kfake.FaultHandle {
			return s.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata, kmsg.ListOffsets, kmsg.Fetch},
				Topic: "app-replayed-topic", Err: kerr.TopicAuthorizationFailed, Count: -1})
		}
		denial := deny()
		s.exits(0, "backfill --no-save s") // nothing was replayed
		denial.Remove()
		s.replays("", 1, 202)

		denial = deny()
		s.exits(1, execute+"s", "app-replayed-topic", "grant READ on that topic")
		denial.Remove()
		s.exits(0, execute+"s")
		s.replays("", 0, 202)
	})
}

func TestBackfillOfAWindowThatAReplayedRecordIsLateForIsRefused(t *testing.T) {
	for name, shop := range map[string]letterShop{"input": {}, "repartition topic": {repartitions: true}} {
		for _, pause := range []time.Duration{0, 5 * time.Hour} {
			withLetter(t, fmt.Sprint(name, " after ", pause), shop, func(s *letterShop) {
				s.now = s.now.Add(pause)
				s.put("usage", "3")
				// The replay goes after the last row that it has seen.
				s.SendAtOnce(&kgo.Record{Topic: "customers", Key: []byte("milk"), Value: []byte("1"), Timestamp: s.now})
				s.put("usage", "3")
				s.replays("", 1, 214)
				s.put("usage", "3")
				s.hasHours = true
				s.deploy(false)
				s.exits(0, execute+"s") // the window does not concern it
				s.replays("", 0, 220)
				if pause == 0 {
					s.exits(0, execute+"hours")
					return
				}
				const why = "a replayed record is too late for"
				s.exits(verbs.Negative, execute+"hours", why, "--allow-missing-history")
				s.exits(0, execute+"hours"+accepting, "Accepted: "+why)
			})
		}
	}
}
