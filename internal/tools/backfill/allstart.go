package backfill

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// A wrong function can write a key that the right one leaves alone. The output must then get back
// what it had at the start, which compaction or retention may have removed from it. For
// Options.All, the table's rows in the savepoint stand in.

// knowledge is what the savepoint tells of the keys in an output.
type knowledge uint8

const (
	knowsValues knowledge = iota // or the topic itself still has them
	knowsKeys                    // a function lies between the table and the topic
	knowsNothing
)

// savedKey is the partition of a row in want that only says whether the table had the key.
const savedKey = -1

// tableOf returns the store whose keys an output has, and whether it has its values too.
func (p *Plan) tableOf(out *output) (*state.Decl, knowledge) {
	if len(out.sinks) != 1 {
		return nil, knowsNothing
	}
	known := knowsValues
	for n := out.sinks[0]; n.Keys == graph.SameKeys; n = n.Parents[0] {
		d := p.scope.StoreOf(n)
		if d.Name != "" && !d.Layout.IsInternal {
			hasPlainRows := n.SendsUpdates() && d.Layout.Form == state.ByKey && d.Elements == nil && !d.IsIndexed
			if !hasPlainRows {
				break
			}
			return d, known
		}
		if len(n.Parents) != 1 {
			break
		}
		onlyPasses := n == out.sinks[0] || n.IsPlumbing || n.ComparesRows || n.Holds != 0
		if !onlyPasses {
			known = knowsKeys
		}
	}
	return nil, knowsNothing
}

// readTableAtStart gives want the saved rows of the table behind an output. Call it before the
// topic is read, so that the records which that still has win.
func (l *ledger) readTableAtStart(i int, out *output) error {
	p := l.p
	d, known := p.tableOf(out)
	out.atStart = knowsNothing
	if d == nil || out.HasEvents {
		return nil
	}
	table, err := p.catalog.Store(d.Name)
	topic, _ := p.catalog.Topic(out.Name)
	if err != nil || table.Key.Type() != topic.Key.Type() {
		return err
	}
	if table.Value.Type() != topic.Value.Type() {
		known = knowsKeys
	}
	out.atStart = known
	count := p.c.Topics.Count(out.Name)
	return p.job.ReadSaved(p.job.Start, table.Changelog, func(_ int32, key, value []byte, at int64) (err error) {
		if d.IsAuxiliary(key) {
			return nil
		}
		r := row{savedKey, engine.Record{Value: value, Time: at}}
		r.Key, err = recode(key, table.Key, topic.Key)
		if err == nil && known == knowsValues {
			r.Value, err = recode(value, table.Value, topic.Value)
		}
		if err == nil && known == knowsValues {
			r.partition, err = topic.Partition(r.Key, r.Value, count)
		}
		if err != nil {
			return err
		}
		return l.want.add(i, l.kinds[i], r)
	})
}

func recode(encoded []byte, from, to *text.Codec) ([]byte, error) {
	v, err := from.Decode(encoded)
	if err != nil {
		return nil, err
	}
	return to.Encode(v)
}

// withoutUnknownKeys keeps those keys from write whose values at the start are not known, and
// counts them.
func (x *execution) withoutUnknownKeys(out *output, write func(want, got []row) error) func(want, got []row) error {
	out.Unknown = 0
	if out.atStart == knowsValues {
		return write
	}
	reached := int64(-1)
	saved, _ := x.job.StartPosition() // checkStart has reported the error
	for _, c := range saved {
		reached = max(reached, c.Meta.PartitionTime)
	}
	codecs, _ := x.catalog.Topic(out.Name)
	mayDelete := out.isAskedAsTable || !x.knowsAllKeys(out) // in the second case, write only counts the key
	return func(want, got []row) error {
		mayHaveExisted := out.atStart == knowsNothing
		if i := slices.IndexFunc(want, func(r row) bool { return r.partition == savedKey }); i >= 0 {
			mayHaveExisted = want[i].Value != nil
			want = slices.Delete(want, i, i+1)
		}
		switch {
		case len(want) == 0 && len(got) == 0:
			return nil
		case len(want) > 0, mayDelete, !mayHaveExisted:
			return write(want, got)
		}
		// A sliding window begins 1 ms after a record.
		if start, hasWindow := out.WindowStart(codecs.Key, got[0].Key); hasWindow && start > reached+1 {
			return write(want, got)
		}
		out.Unknown++
		return nil
	}
}

// checkUnknownKeys refuses to leave wrong rows in the output of a table.
func (x *execution) checkUnknownKeys() (err error) {
	for _, out := range x.outputs {
		if out.Unknown > 0 {
			err = cmp.Or(err, savepoint.Refuse("only the wrong function has written %d keys of %s since --start, and the "+
				"topic may have lost their earlier values; to delete those keys there, give --table %[2]s",
				out.Unknown, out.Name))
		}
	}
	return err
}
