//go:build scenarios

package erasing

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

type (
	table = topology.Table[string, string]
	// narrow is a filter that passes all rows in the first build, and those without "trial" in the next.
	narrow = func(table) table
)

var out = topology.NewTopic("out", serde.String(), serde.String())

func both(a, b string) string { return a + "+" + b }

func either(a string, b *string) string {
	if b == nil {
		return a
	}
	return both(a, *b)
}

// refersTo is the foreign key of a value such as "ann:trial".
func refersTo(_, v string) (string, bool) {
	k, _, _ := strings.Cut(v, ":")
	return k, true
}

// narrowed runs two builds of a topology. plans reads "in", and orders reads "other".
func narrowed(t *testing.T, isOrdered bool, declare func(plans, orders table, filter narrow) table, body func(*world)) {
	isNarrow := false
	inWorld(t, 2, func(b *topology.Builder) {
		if isOrdered {
			apptest.Strict(b)
		}
		plans, orders, passesAll := b.Table("plans", in, many), b.Table("orders", other, many), !isNarrow
		plans.Store()
		orders.Store()
		declare(plans, orders, func(rows table) table {
			return rows.Filter(func(_, v string) bool { return passesAll || !strings.Contains(v, "trial") })
		}).To(out)
	}, func(w *world) {
		w.send(0, "ann=ann:trial bo=bo:paid cy=cy:trial")
		for _, k := range []string{"ann", "o1"} {
			w.SendAtOnce(&kgo.Record{Topic: "other", Key: []byte(k), Value: []byte("ann:trial"), Timestamp: start})
		}
		w.passTime(1)
		w.stop()
		isNarrow = true
		w.start()
		body(w)
	})
}

// passTime moves the clocks of both partitions to an hour.
func (w *world) passTime(hour time.Duration) { w.send(hour, "a=a b=b c=c d=d") }

// rowsOf returns the last values of some keys in the output.
func (w *world) rowsOf(keys string) string {
	last := make(map[string]string)
	for _, r := range w.Read("out") {
		if len(r.Headers) > 0 {
			w.T.Errorf("a record of %s has the headers %q", r.Key, r.Headers)
		}
		last[string(r.Key)] = string(r.Value)
	}
	var all []string
	for k := range strings.FieldsSeq(keys) {
		if last[k] != "" {
			all = append(all, k+"="+last[k])
		}
	}
	return strings.Join(all, " ")
}

func TestErasureReachesTheOutputOfANarrowedFilter(t *testing.T) {
	for _, x := range []struct {
		name, erase, keys, want string
		declare                 func(plans, orders table, filter narrow) table
	}{
		{"filter", "--all-stores ann", "ann bo", "bo=bo:paid", func(plans, _ table, filter narrow) table { return filter(plans) }},
		{"operators that hold rows before it", "plans ann", "ann", "", func(plans, _ table, filter narrow) table {
			return filter(plans.Throttle("slow", time.Minute).OnCommit())
		}},
		{"operators that hold rows after it", "plans ann", "ann", "", func(plans, _ table, filter narrow) table {
			return filter(filter(plans).OnCommit().SkipUnchanged().Throttle("slow", time.Minute))
		}},
		{"join without the partner", "orders ann", "ann", "", func(plans, orders table, filter narrow) table {
			return orders.Join(filter(plans), both)
		}},
		{"join of a table with itself", "plans ann", "ann", "", func(plans, _ table, filter narrow) table {
			return filter(plans).Join(filter(plans), both)
		}},
		{"left join before it", "plans ann", "ann", "", func(plans, orders table, filter narrow) table {
			return filter(orders.LeftJoin(plans, either))
		}},
		{"left table of a foreign-key join", "orders o1", "o1", "", func(plans, orders table, filter narrow) table {
			return filter(orders).JoinForeign("fk", plans, refersTo, both)
		}},
		{"partner of a row that is filtered out", "plans ann", "o1", "", func(plans, orders table, filter narrow) table {
			return filter(orders).LeftJoinForeign("fk", plans, refersTo, either)
		}},
		{"result of a foreign-key join", "plans ann", "o1", "", func(plans, orders table, filter narrow) table {
			return filter(orders.JoinForeign("fk", plans, refersTo, both).Stored("joined"))
		}},
		{"aggregate, with Ordered", "plans ann", "trial", "", func(plans, _ table, filter narrow) table {
			return filter(plans.GroupBy(func(k, v string) (string, string) { return strings.TrimPrefix(v, k+":"), v + "," }).
				Reduce("members", many, both, func(all, v string) string { return strings.Replace(all, v, "", 1) }))
		}},
	} {
		t.Run(x.name, func(t *testing.T) {
			narrowed(t, strings.HasSuffix(x.name, "Ordered"), x.declare, func(w *world) {
				if got := w.rowsOf(x.keys); !strings.Contains(got, "ann:trial") {
					t.Fatalf("before the erasure, the output has %q", got)
				}
				w.run(0, "state erase --execute "+x.erase)
				w.passTime(2)
				if got := w.rowsOf(x.keys); got != x.want {
					t.Errorf("the output has %q, want %q", got, x.want)
				}
			})
		})
	}
}

// Both branches get the update of the group. The one that leaves it out must not delete it.
func TestErasureKeepsTheRowThatAnotherBranchHasSent(t *testing.T) {
	inWorld(t, 1, func(b *topology.Builder) {
		totals := b.Table("customers", in, many).GroupBy(func(_, country string) (string, string) { return country, "" }).
			Count("totals", many)
		for _, region := range []string{"de", "us"} {
			totals.Filter(func(country string, _ int64) bool { return country == region }).
				MapValues(func(n int64) string { return fmt.Sprint(n) }).OnCommit().To(out)
		}
	}, func(w *world) {
		w.send(0, "ann=de bo=de cy=us di=us")
		w.run(0, "state erase --execute customers ann")
		w.run(0, "state erase --execute customers cy")
		w.Wait(5 * time.Second)
		if got := w.rowsOf("de us"); got != "de=1 us=1" {
			t.Errorf("the output has %q, want de=1 us=1", got)
		}
	})
}

func TestErasureOfARowThatWasNeverJoinedSendsNoEvent(t *testing.T) {
	inWorld(t, 1, func(b *topology.Builder) {
		plans := b.Table("plans", in, many)
		plans.Store()
		paid := plans.Filter(func(_, v string) bool { return v == "paid" })
		b.Table("orders", other, many).LeftJoin(paid, either).Stream().To(out)
	}, func(w *world) {
		w.SendAtOnce(&kgo.Record{Topic: "other", Key: []byte("ann"), Value: []byte("tea"), Timestamp: start})
		w.send(0, "ann=trial")
		before := len(w.Read("out"))
		w.run(0, "state erase --execute plans ann")
		w.Wait(5 * time.Second)
		if after := len(w.Read("out")); before == 0 || after != before {
			t.Errorf("the output had %d events, and has %d after the erasure", before, after)
		}
	})
}

func TestOnlyAnErasureDeletesARowThatAFilterLeavesOut(t *testing.T) {
	var events []string
	narrowed(t, false, func(plans, _ table, filter narrow) table {
		rows := filter(plans)
		rows.Changes(func(k string, c topology.Change[string]) string {
			if c.Old == nil && c.New == nil {
				events = append(events, k)
			}
			return k
		}).Peek(func(_, _ string) {})
		return rows.OnCommit()
	}, func(w *world) {
		before := len(w.Read("out"))
		w.send(2, "di=trial")
		w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("di"), Timestamp: start})
		w.run(0, "state set plans cy trial --execute")
		w.run(0, "state erase plans ann --execute")
		w.Wait(5 * time.Second)
		var got []string
		for _, r := range w.Read("out")[before:] {
			got = append(got, fmt.Sprintf("%s=%s", r.Key, r.Value))
		}
		if fmt.Sprint(got) != "[ann=]" || len(events) > 0 {
			t.Errorf("the output got %v, want only the delete of ann; Changes got no value for %v", got, events)
		}
	})
}

// keysOf returns the keys of all records of a topic, tombstones included.
func (w *world) keysOf(topic string) string {
	w.Wait(5 * time.Second)
	var keys []string
	for _, r := range w.Read(topic) {
		keys = append(keys, string(r.Key))
	}
	return strings.Join(keys, " ")
}

func isPaid(_, v string) bool { return v == "paid" }

func TestOutputThatNeverHadTheKeyDoesNotLearnIt(t *testing.T) {
	for name, declare := range map[string]func(plans, orders table) table{
		"filter":       func(plans, _ table) table { return plans.Filter(isPaid) },
		"held updates": func(plans, _ table) table { return plans.OnCommit().Filter(isPaid).OnCommit() },
		"join":         func(plans, orders table) table { return plans.Join(orders, both) },
		"foreign-key join": func(plans, orders table) table {
			return plans.Filter(isPaid).JoinForeign("fk", orders, func(k, _ string) (string, bool) { return k, true }, both)
		},
		"filter before groups too": func(plans, _ table) table {
			paid := plans.Filter(isPaid)
			paid.GroupBy(func(_, v string) (string, string) { return v, v }).Count("groups", many)
			return paid
		},
	} {
		for _, command := range []string{eraseAnn, "state erase plans ann --execute"} {
			t.Run(name, func(t *testing.T) {
				inWorld(t, 1, func(b *topology.Builder) {
					plans, orders := b.Table("plans", in, many), b.Table("orders", other, many)
					plans.Store()
					orders.Store()
					declare(plans, orders).To(out)
				}, func(w *world) {
					w.SendAtOnce(&kgo.Record{Topic: "other", Key: []byte("bo"), Value: []byte("tea"), Timestamp: start})
					w.send(0, "ann=trial bo=paid")
					before := w.keysOf("out")
					w.run(0, command)
					if got := w.keysOf("out"); before != "bo" || got != "bo" {
						t.Errorf("the output had the keys %q, and has %q; want only bo", before, got)
					}
				})
			})
		}
	}
}

func TestErasureReachesOnlyTheOutputThatHasTheKey(t *testing.T) {
	narrowed(t, false, func(plans, _ table, filter narrow) table {
		plans.Filter(func(k, _ string) bool { return k == "bo" }).To(topology.NewTopic("partner", serde.String(), serde.String()))
		return filter(plans)
	}, func(w *world) {
		w.run(0, eraseAnn)
		if keys, rows := w.keysOf("partner"), w.rowsOf("ann bo"); keys != "bo" || rows != "bo=bo:paid" {
			t.Errorf("the partner has the keys %q, and the output the rows %q; want only bo in both", keys, rows)
		}
	})
}

func TestErasureKeepsTheRowOfAnotherTableInTheSameOutput(t *testing.T) {
	inWorld(t, 1, func(b *topology.Builder) {
		leads, customers := b.Table("leads", in, many), b.Table("customers", other, many)
		leads.Store()
		customers.Store()
		leads.Filter(isPaid).To(out)
		customers.To(out)
	}, func(w *world) {
		w.Send("other", "ann=customer")
		w.send(0, "ann=trial")
		w.run(0, "state erase leads ann --execute")
		w.Wait(5 * time.Second)
		if got := w.rowsOf("ann"); got != "ann=customer" {
			t.Errorf("the output has %q, want ann=customer", got)
		}
	})
}

func TestOutputThatCannotBeReadGetsOnlyTheDeletesOfSentRows(t *testing.T) {
	narrowed(t, false, func(plans, _ table, filter narrow) table { return filter(plans) }, func(w *world) {
		fault := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "out", Err: kerr.TopicAuthorizationFailed,
			Count: -1})
		w.run(4, eraseAnn).Says("the erase is committed", "read output out")
		w.run(4, "state erase plans bo --execute").Says("the erase is committed", "read output out")
		fault.Remove()
		w.run(3, "state get plans ann")
		w.Wait(5 * time.Second)
		if got := w.rowsOf("ann bo"); got != "ann=ann:trial" {
			t.Errorf("the output has %q, want only the old row of ann", got)
		}
	})
}
