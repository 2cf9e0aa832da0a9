package topologytest

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/processor"
)

// Raw is a record that is not decoded.
type Raw struct {
	Key, Value []byte // nil means null
	Time       time.Time
	Headers    processor.Headers
	Partition  int32
	// Input is the number of the record that this one follows from, counted from 0 in the order in
	// which the test has sent them. It is -1 for the work of a timer. In a changelog, it is the
	// last record before the commit.
	Input int
}

// Dropped is a record that was dropped, as it was read from its topic. A record that is late for
// several windows occurs several times, because it is counted several times. Key and Value are nil
// for a record that a timer sent.
type Dropped struct {
	Raw
	Task, Node string
	Reason     processor.Reason
}

func reason(text string) processor.Reason { return processor.Reason(text) }

func headersOf(list []engine.Header) (h processor.Headers) {
	engine.SetHeaders(&h, list)
	return h
}

func (e *entry) raw() Raw {
	return Raw{Key: e.Key, Value: e.Value, Time: time.UnixMilli(e.Time).UTC(), Headers: headersOf(e.Headers),
		Partition: e.partition, Input: e.input}
}

// written returns the records that the topology has written, without aborted ones.
func (l *log) written() (out []Raw) {
	for _, e := range l.all {
		if !e.sent && !e.aborted {
			out = append(out, e.raw())
		}
	}
	return out
}

// Changelog returns the records in the changelog of a store, byte for byte and in order, as they
// are before compaction.
func (d *Driver) Changelog(storeName string) []Raw {
	d.t.Helper()
	d.beforeRead()
	if d.failed {
		return nil
	}
	for _, decl := range d.graph.Stores() {
		if decl.Name != storeName {
			continue
		}
		if decl.Source != "" {
			d.fail("topologytest: store %q has no changelog of its own: topic %s is it", storeName, decl.Source)
			return nil
		}
		l, _ := d.changelog(decl, 0)
		return l.written()
	}
	d.fail("topologytest: the topology has no store %q", storeName)
	return nil
}

// Records returns the records that the topology has written to a topic. topic is the full name of
// one of your topics, or of an internal one such as `app-words-repartition`.
func (d *Driver) Records(topic string) []Raw {
	d.t.Helper()
	d.beforeRead()
	if l := d.logs[topic]; l != nil {
		return l.written()
	}
	return nil
}

// DeadLetters returns the records that OnError or OnDrop has sent to a dead letter topic. Those
// that an application would keep without an OnDrop are in the topic `app-dropped-topic`.
func (d *Driver) DeadLetters(topic string) []Raw { return d.Records(topic) }

// Drops returns the records that were dropped for the given reasons, in order. Without reasons it
// returns all dropped records. Drops of aborted transactions are not included.
func (d *Driver) Drops(reasons ...processor.Reason) (out []Dropped) {
	d.t.Helper()
	d.beforeRead()
	for _, x := range d.drops {
		if len(reasons) == 0 || slices.Contains(reasons, x.Reason) {
			out = append(out, x)
		}
	}
	return out
}
