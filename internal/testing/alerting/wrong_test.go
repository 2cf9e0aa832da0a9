//go:build scenarios

package alerting

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// shop is an application of NewStrict, with its commands.
type shop struct {
	*apptest.World
	declare func(*topology.Builder)
	setup   func(context.Context, *kolk.App) error
}

func inShop(t *testing.T, declare func(*topology.Builder), body func(s *shop)) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "prices": 1, "out": 1}, func(w *apptest.World) {
		body(&shop{World: w, declare: declare})
	})
}

func (s *shop) builder() *topology.Builder {
	b := topology.NewStrict(2 * time.Second)
	s.declare(b)
	return b
}

func (s *shop) start() *apptest.Instance { return s.Start(s.builder(), s.Config("shop")).Ready() }

func (s *shop) exits(code int, line string) commandtest.Printed {
	s.T.Helper()
	c := s.Config("shop")
	c.Kafka = []kgo.Opt{kgo.Dialer(s.Net.DialContext)}
	e := &verbs.Env{Service: verbs.Service{Config: c, Setup: s.setup,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return s.builder().Build() }}}
	return commandtest.Words(s.T, commandtest.Run(s.T, e, code, line))
}

// put sends a record whose event time is some time ago.
func (s *shop) put(topic, key, value string, age time.Duration) {
	s.SendAtOnce(&kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Timestamp: time.Now().Add(-age)})
}

// expectWrong checks the kinds of the notices that fire the alert. Each must be a warning.
func (s *shop) expectWrong(r *apptest.Instance, want string) {
	s.T.Helper()
	got := ""
	for _, n := range r.App.Health().AllNotices {
		if n.WrongResults {
			got += n.Kind + " " + n.Severity
		}
	}
	if want != "" {
		want += " warning"
	}
	if got != want {
		s.T.Errorf("the notices of wrong results are %q, want %q", got, want)
	}
}

// billAtAnOldPrice sends a price 20 s late, after an order that needed it.
func billAtAnOldPrice(w *apptest.World) {
	s := shop{World: w}
	s.put("prices", "tea", "200", 0)
	s.Wait(10 * time.Second)
	s.put("in", "tea", "order", 0)
	s.Wait(15 * time.Second)
	s.put("prices", "tea", "250", 20*time.Second)
	s.Wait(5 * time.Second)
}

func bills(b *topology.Builder) {
	b.Stream(topic("in")).JoinTable(b.Table("prices", topic("prices"), store.FiniteKeys(100)), byValue).To(topic("out"))
}

func hourly(options ...topology.StateOption) func(*topology.Builder) {
	return func(b *topology.Builder) {
		b.Stream(topic("in")).GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("hours", options...).Final().
			ByKey(func(_ window.Key[string], n int64) string { return fmt.Sprint(n) }).To(topic("out"))
	}
}

// sendLate sends one record, and then some that are three hours older.
func (s *shop) sendLate(n int) {
	s.put("in", "ann", "x", 0)
	for range n {
		s.put("in", "bo", "x", 3*time.Hour)
	}
}

func TestStatusNeedsAttentionForFiveMinutesAfterASlowRow(t *testing.T) {
	runOf(t, topology.NewStrict(2*time.Second), bills, func(s service) {
		for range 2 {
			s.status(0)
			billAtAnOldPrice(s.w)
			s.expectGauge("out-of-order", "warning", 1)
			s.w.Wait(4 * time.Minute)
			s.status(verbs.Negative).Says("WARNING order of input prices/")
			s.w.Wait(7 * time.Minute)
			s.expectGauge("out-of-order", "warning", 0)
		}
	})
}

func TestNoticeOfOneLateRecordEndsInLightTraffic(t *testing.T) {
	inShop(t, hourly(), func(s *shop) {
		r := s.start()
		s.sendLate(1)
		s.Wait(4 * time.Minute)
		s.expectWrong(r, "dropped")
		s.Wait(2 * time.Minute)
		s.expectWrong(r, "")
	})
}

func TestWrongResultsOutlastDeploysAndStillEnd(t *testing.T) {
	for kind, c := range map[string]struct {
		declare func(*topology.Builder)
		goWrong func(*shop)
	}{
		"dropped":      {hourly(), func(s *shop) { s.sendLate(1); s.Wait(5 * time.Second) }},
		"out-of-order": {bills, func(s *shop) { billAtAnOldPrice(s.World) }},
	} {
		t.Run(kind, func(t *testing.T) {
			inShop(t, c.declare, func(s *shop) {
				s.OK(s.start().Stop())
				r := s.start()
				s.expectWrong(r, "")
				c.goWrong(s)
				for range 2 {
					s.OK(r.Stop())
					r = s.start()
					s.Wait(2 * time.Minute)
					s.expectWrong(r, kind)
				}
				s.Wait(time.Minute)
				s.expectWrong(r, "")
			})
		})
	}
}

// Reports are rarer than commits, and the process can die at the end of any transaction.
func TestWrongResultIsInTheOffsetsThatPassItsRecord(t *testing.T) {
	inShop(t, hourly(), func(s *shop) {
		s.sendLate(0)
		c := s.Config("shop")
		c.CommitEvery = time.Millisecond
		s.Start(s.builder(), c).Ready()
		s.Wait(time.Minute + 130*time.Millisecond)
		s.put("in", "bo", "x", 3*time.Hour)
		var offset kadm.OffsetResponse
		for offset.At < 2 {
			s.Wait(time.Millisecond)
			all, err := s.Admin.FetchOffsets(s.T.Context(), "shop")
			s.OK(err)
			offset, _ = all.Lookup("in", 0)
		}
		m, err := meta.DecodeMeta(exactlyonce.SplitMetadata(offset.Metadata))
		s.OK(err)
		if m.Wrong[notice.Dropped] == 0 {
			t.Errorf("the offset has the wrong results %v, want the drop", m.Wrong)
		}
	})
}

func TestNoticeOfANegativeCountEndsAndOutlastsADeploy(t *testing.T) {
	prefix := "old "
	byStatus := func(b *topology.Builder) {
		b.Stream(topic("in")).GroupByKey().Windowed(window.Tumbling(24*time.Hour)).
			Reduce("tickets", func(_, status string) string { return status }).
			GroupBy(func(id window.Key[string], status string) (string, string) { return prefix + status, id.Key }).
			Count("by-status", store.FiniteKeys(100))
	}
	inShop(t, byStatus, func(s *shop) {
		s.process(s.Config("shop"), "a=open", "b=open", "c=open")
		prefix = "new " // so the next build subtracts rows from a group that never had them
		r := s.start()
		s.feed("d=open", "a=closed", "b=closed")
		s.Wait(4 * time.Minute)
		s.expectWrong(r, "negative-count")
		s.Wait(2 * time.Minute)
		s.expectWrong(r, "")

		s.Wait(10 * time.Minute)
		s.feed("c=closed")
		s.expectWrong(r, "negative-count")
		s.OK(r.Stop())
		r = s.start()
		s.Wait(2 * time.Minute)
		s.expectWrong(r, "negative-count")
		s.Wait(4 * time.Minute)
		s.expectWrong(r, "")
	})
}

func TestBatchJobFailsForAnUnreadFieldButNotForAnUnrelatedOne(t *testing.T) {
	type order struct {
		UserID int `json:"userId"`
	}
	users := func(b *topology.Builder) {
		b.Stream(topology.NewTopic("in", serde.String(), serde.JSON[order]())).
			MapValues(func(o order) string { return fmt.Sprint(o.UserID) }).To(topic("out"))
	}
	inShop(t, users, func(s *shop) {
		const unrelated = `{"USERID": "text"}`
		r := s.start()
		s.feed("ann=" + unrelated)
		commandtest.Words(s.T, fmt.Sprint(r.App.Health().Notices)).Says("letter case")
		s.OK(r.Stop())
		s.put("in", "ann", unrelated, 0)
		s.exits(0, "run --until-end").Lacks("Wrong results")
		s.expectOutput("ann=0 ann=0")
		s.put("in", "bo", `{"user_id": 8}`, 0)
		s.exits(verbs.Negative, "run --until-end").Says("Wrong results (serde)", "names")
	})
}

func TestBatchJobFailsIfItLosesRecords(t *testing.T) {
	inShop(t, hourly(), func(s *shop) {
		s.sendLate(20)
		s.Wait(3 * time.Hour)
		s.exits(verbs.Negative, "run --until-end").Says("Wrong results (dropped)", "reason late", "as late: 20")
		s.exits(verbs.Negative, "run --until-end").Says("earlier notice dropped") // as a scheduler's retry
		s.Wait(24 * time.Hour)
		s.put("in", "ann", "x", 2*time.Hour)
		s.exits(0, "run --until-end").Lacks("Wrong")
	})
}

func TestBatchJobAcceptsLateRecordsWithOnDrop(t *testing.T) {
	inShop(t, hourly(topology.OnDrop(topology.Skip)), func(s *shop) {
		s.sendLate(20)
		s.Wait(3 * time.Hour)
		s.exits(0, "run --until-end").Says("as late: 20")
	})
}

func TestBatchJobFailsForALossInAnotherProcess(t *testing.T) {
	inShop(t, hourly(), func(s *shop) {
		s.start()
		s.put("in", "ann", "x", 2*time.Hour)
		s.put("in", "bo", "x", 5*time.Hour)
		s.Wait(5 * time.Second)
		s.exits(verbs.Negative, "run --until-end").Says("earlier notice dropped")
	})
}

func TestBatchJobSucceedsIfRecordsOnlyFindNoMatch(t *testing.T) {
	inShop(t, bills, func(s *shop) {
		for range 20 {
			s.put("in", "tea", "order", 0)
		}
		s.Wait(time.Minute)
		s.exits(0, "run --until-end").Says("as no_row: 20")
	})
}

func TestPlanRefusesABuildWhoseSetupFails(t *testing.T) {
	inShop(t, bills, func(s *shop) {
		s.exits(0, "plan --sinks").Says("This build can start")
		s.setup = func(context.Context, *kolk.App) error { return errors.New("no database") }
		s.exits(verbs.Negative, "plan --sinks").Says("no database").Lacks("This build can start")
	})
}
