//go:build scenarios

package deletes_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// service is an application whose topic users keeps tombstones for a minute.
type service struct {
	*apptest.World
	declare func(*topology.Builder)
	config  kolk.Config
	running *apptest.Instance
}

func withService(t *testing.T, declare func(*topology.Builder), body func(*service), settings ...string) {
	apptest.Run(t, map[string]int32{"out": 1, "orders": 1}, func(w *apptest.World) {
		w.Create("users", 1, append([]string{"cleanup.policy", "compact", "delete.retention.ms", "60000"}, settings...)...)
		s := &service{World: w, declare: declare, config: w.Config("app")}
		s.config.HTTP = kolk.HTTP{URL: "http://app", Token: "read", WriteToken: "write", Transport: s}
		body(s)
	})
}

// RoundTrip passes the requests of commands to the instance.
func (s *service) RoundTrip(r *http.Request) (*http.Response, error) {
	out := httptest.NewRecorder()
	s.running.App.Handler().ServeHTTP(out, r)
	return out.Result(), nil
}

func (s *service) builder() *topology.Builder {
	b := topology.New()
	s.declare(b)
	return b
}

func (s *service) start() {
	s.running = s.Start(s.builder(), s.config).Ready()
	s.Wait(15 * time.Second)
}

func (s *service) command(line string) {
	config := s.config
	config.Kafka = []kgo.Opt{kgo.Dialer(s.Net.DialContext)}
	commandtest.Run(s.T, &verbs.Env{Service: verbs.Service{Config: config,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return s.builder().Build() }}}, 0, line)
}

func (s *service) put(keys ...string) {
	s.SendN(len(keys), func(i int) *kgo.Record { return row(keys[i], dated("oslo", time.Now())) })
}

// missDeletes stops the service, and deletes some keys for so long that their tombstones are gone.
func (s *service) missDeletes(last string, keys ...string) {
	s.OK(s.running.Stop())
	s.SendN(len(keys), func(i int) *kgo.Record { return row(keys[i], "") })
	s.put(last)
	s.Wait(time.Hour)
	s.Compact()
}

// rows returns the keys that the output has not deleted.
func (s *service) rows() (keys []string) {
	for _, r := range s.Read("out") {
		keys = slices.DeleteFunc(keys, func(k string) bool { return k == string(r.Key) })
		if r.Value != nil {
			keys = append(keys, string(r.Key))
		}
	}
	slices.Sort(keys)
	return keys
}

func (s *service) hasNotice(subject string) bool {
	page := httptest.NewRecorder()
	r := httptest.NewRequest("GET", "/health", nil)
	r.Header.Set("Authorization", "Bearer read")
	apptest.Local(s.running.App.Handler()).ServeHTTP(page, r)
	return strings.Contains(page.Body.String(), subject)
}

func storedTable(b *topology.Builder) {
	t := b.Table("rows", users, many)
	t.Store()
	t.To(out)
}

func second(_, row string) string { return row }

func TestRowsOfMissedTombstonesAreDeleted(t *testing.T) {
	for name, declare := range map[string]func(*topology.Builder){
		"Table": storedTable,
		"sorted Table": func(b *topology.Builder) {
			t := b.Table("rows", timedUsers, many)
			b.Stream(topic("orders").TimedByTimestamp()).JoinTable(t, second)
			t.To(out)
		},
		"versioned": func(b *topology.Builder) { b.VersionedTable("rows", timedUsers, many, time.Minute).To(out) },
		"ToTable":   func(b *topology.Builder) { b.Stream(timedUsers).FilterValues(isPublic).ToTable("rows", many).To(out) },
		"aggregate": func(b *topology.Builder) {
			b.Table("rows", users, many).GroupBy(func(k, v string) (string, string) { return k, v }).
				Reduce("cities", many, func(all, v string) string { return all + v }, strings.TrimSuffix).
				Filter(func(_, v string) bool { return v != "" }).To(out)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withService(t, declare, func(s *service) {
				s.put("bo", "ann", "cy")
				s.start()
				s.missDeletes("cy", "ann", "cy")
				for range 2 {
					s.start()
					equal(t, "rows", s.rows(), "[bo cy]")
					equal(t, "notice", s.hasNotice("deletes of users/0"), "false")
					s.OK(s.running.Stop())
				}
			})
		})
	}
}

func TestRepairGoesByDecodedKeys(t *testing.T) {
	withService(t, func(b *topology.Builder) {
		t := b.Table("rows", topology.NewTopic("users", serde.JSON[[1]int](), serde.String()), many)
		t.Store()
		t.To(topology.NewTopic("out", serde.JSON[[1]int](), serde.String()))
	}, func(s *service) {
		s.put("[ 1 ]", "[2]")
		s.start()
		s.missDeletes("[3]", "[2]")
		s.start()
		equal(t, "output", written(s.World, "out"), "[[ 1 ]=oslo [2]=oslo [3]=oslo [2]=]")
	})
}

func TestRepairSparesRowsThatWereSet(t *testing.T) {
	withService(t, storedTable, func(s *service) {
		s.put("bo", "ann")
		s.start()
		s.command("state set rows di bern --execute")
		s.missDeletes("cy", "ann")
		s.start()
		equal(t, "rows", s.rows(), "[bo cy di]")
	})
}

func TestRepairSparesRowsThatWereSetBeforeARenaming(t *testing.T) {
	withService(t, storedTable, func(s *service) {
		s.put("bo", "ann")
		s.start()
		s.command("state set rows di bern --execute")
		s.missDeletes("cy", "ann")
		s.declare = func(b *topology.Builder) {
			t := b.Table("people", users, many, store.Renamed("rows"))
			t.Store()
			t.To(out)
		}
		s.start()
		equal(t, "rows", s.rows(), "[bo cy di]")
	})
}

func TestNoRepairOfATableWithRowsOfAFormerInput(t *testing.T) {
	tableOf := func(first topology.Topic[string, string], more ...topology.Topic[string, string]) func(*topology.Builder) {
		return func(b *topology.Builder) {
			s := b.Stream(first)
			for _, other := range more {
				s = s.Merge(b.Stream(other))
			}
			t := s.ToTable("rows", many)
			t.Store()
			t.To(out)
		}
	}
	old := topic("orders")
	for name, c := range map[string]struct {
		before, after func(*topology.Builder)
		isOldRead     bool
	}{
		"merged":   {tableOf(users, old), tableOf(users), false},
		"sorted":   {tableOf(timedUsers, old.TimedByTimestamp()), tableOf(timedUsers), false},
		"replaced": {tableOf(old), tableOf(users), false},
		"read for another purpose": {tableOf(users, old), func(b *topology.Builder) {
			tableOf(users)(b)
			b.Stream(old).Peek(func(_, _ string) {})
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			withService(t, c.before, func(s *service) {
				s.SendAtOnce(&kgo.Record{Topic: "orders", Key: []byte("di"), Value: []byte("bern")})
				s.start()
				s.OK(s.running.Stop())
				s.declare = c.after
				s.put("bo", "ann")
				s.start()
				s.missDeletes("cy", "ann")
				if !c.isOldRead { // brokers expire such offsets
					_, err := s.Admin.DeleteOffsets(s.T.Context(), "app",
						kadm.TopicsSet{"orders": {0: {}}, "app-orders-sorted-repartition": {0: {}}})
					s.OK(err)
				}
				s.start()
				equal(t, "rows", s.rows(), "[ann bo cy di]")
				equal(t, "notice", s.hasNotice("deletes of users/0"), "true")
			})
		})
	}
}

func TestRepairOfManyRowsSurvivesARestart(t *testing.T) {
	withService(t, storedTable, func(s *service) {
		var keys []string
		for i := range 2500 {
			keys = append(keys, fmt.Sprint(i))
		}
		s.put(append([]string{"bo"}, keys...)...)
		s.start()
		s.missDeletes("cy", keys...)
		s.Slow(kmsg.EndTxn, 2*time.Second)
		s.running = s.Start(s.builder(), s.config).Ready()
		if !s.Until(time.Minute, func() bool { return len(s.Read("out")) > 2502 }) {
			t.Fatal("no row is deleted")
		}
		s.put(keys[:100]...) // most of them are still to be deleted
		s.Wait(time.Second)
		s.OK(s.running.Stop())
		s.start()
		s.Wait(time.Minute)
		equal(t, "rows", len(s.rows()), "102")
	})
}

func TestNoRepairIfTheTopicMayLackLiveRows(t *testing.T) {
	for name, policy := range map[string]string{"retention": "compact,delete", "DeleteRecords": "compact"} {
		t.Run(name, func(t *testing.T) {
			withService(t, storedTable, func(s *service) {
				s.put("bo", "di", "ann")
				s.start()
				s.missDeletes("cy", "ann")
				if name == "DeleteRecords" {
					var first kadm.Offsets
					first.AddOffset("users", 0, 1, -1)
					_, err := s.Admin.DeleteRecords(s.T.Context(), first)
					s.OK(err)
				}
				s.start()
				equal(t, "rows", s.rows(), "[ann bo cy di]")
				equal(t, "notice", s.hasNotice("deletes of users/0"), "true")
			}, "cleanup.policy", policy)
		})
	}
}

func TestCompactedRowOfAJoinFiresTheAlert(t *testing.T) {
	order := func(s *service) { s.SendAtOnce(&kgo.Record{Topic: "orders", Key: []byte("ann"), Value: []byte("tea")}) }
	newKeys := 0
	move := func(s *service) {
		s.put("ann")
		newKeys++
		s.put(fmt.Sprint(newKeys)) // the last batch is never compacted
	}
	timedOrders := topic("orders").TimedByTimestamp()
	join := func(rows topology.Topic[string, string], opts ...topology.SourceOption) func(*topology.Builder) {
		return func(b *topology.Builder) {
			b.Stream(timedOrders, opts...).JoinTable(b.Table("rows", rows, many), second).To(out)
		}
	}
	between := []func(*service){move, order, move}
	for name, c := range map[string]struct {
		declare    func(*topology.Builder)
		hasRun     bool
		whileAway  []func(*service)
		isExpected bool
	}{
		"outage":               {join(timedUsers), true, between, true},
		"first start":          {join(timedUsers), false, between, true},
		"no order":             {join(timedUsers), true, []func(*service){move, move}, false},
		"order after the rows": {join(timedUsers), true, []func(*service){move, move, order}, false},
		"no row is lost":       {join(timedUsers), true, []func(*service){order, move}, false},
		"LoadFirst":            {join(timedUsers.LoadFirst()), false, between, false},
		"orders are not read":  {join(timedUsers, topology.From(topology.Latest)), false, between, false},
	} {
		t.Run(name, func(t *testing.T) {
			withService(t, c.declare, func(s *service) {
				s.put("bo", "ann")
				if c.hasRun {
					s.start()
					order(s)
					s.Wait(5 * time.Second)
					s.OK(s.running.Stop())
				}
				for _, step := range c.whileAway {
					s.Wait(time.Minute)
					step(s)
				}
				s.Wait(time.Minute)
				s.Compact()
				s.start()
				equal(t, "notice", s.hasNotice("rows of users/0"), fmt.Sprint(c.isExpected))
			})
		})
	}
}
