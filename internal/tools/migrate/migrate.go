// Package migrate changes the rows of a savepoint while it is restored: it moves them to more
// partitions, converts their values, or takes them from a file.
//
// A migration is a function from rows to rows. It runs twice: for the plan, and for the write.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/serde/registry"
)

// Func is a function of the user for one store. Package cli documents them.
type Func struct {
	Store        string
	Old, Convert any // a serde.Serde[Old], and a func(Old) (New, error)
	Key          any // a func(K, V) R
	Partition    any // a func(K, V, int) int
}

// Options say what a restore changes beside the number of partitions, which follows the inputs.
type Options struct {
	Funcs   []Func
	Convert []string          // stores whose values are converted
	ByKey   []string          // stores of processors that have the keys of their records
	Rows    map[string]string // JSON Lines files that replace the rows of stores
	// AllowEmpty are the stores whose files may have no rows.
	AllowEmpty []string
	// Registers allows to register the schemas that new rows need.
	Registers bool
}

// Variant implements savepoint.RestoreOptions.Variant.
func (o Options) Variant() string {
	out := fmt.Sprint(o.Convert, o.Rows)
	for _, store := range slices.Sorted(maps.Keys(o.Rows)) {
		if info, err := os.Stat(o.Rows[store]); err == nil {
			out += fmt.Sprint(info.Size(), info.ModTime().UnixNano())
		}
	}
	return out
}

// migration is a running Apply.
type migration struct {
	Options
	*savepoint.Plan
	ctx     context.Context // for serdes
	catalog *text.Catalog
}

// Apply implements savepoint.RestoreOptions.Migrate.
func (o Options) Apply(ctx context.Context, p *savepoint.Plan) error {
	if !o.Registers {
		ctx = text.ReadOnly(ctx)
	}
	m := &migration{o, p, ctx, text.NewRegistering(ctx, p.Client.Graph, p.Application)}
	for _, name := range slices.Concat(o.Convert, o.ByKey, o.AllowEmpty, slices.Collect(maps.Keys(o.Rows))) {
		if s, err := m.catalog.Store(name); err != nil {
			return savepoint.Refuse("%w", err)
		} else if s.Decl.Source != "" {
			return savepoint.Refuse("table %s has its rows in your topic %s; produce them there", name, s.Decl.Source)
		}
	}
	if err := m.checkInputs(); err != nil {
		return err
	}
	var faults []error
	p.Refilled = m.outdatedContributions()
	for _, f := range p.Fills {
		faults = append(faults, m.apply(f))
		rows := f.Rows
		f.Rows = func(ctx context.Context, emit savepoint.Emit) error {
			err := rows(ctx, emit)
			if e, ok := errors.AsType[*registry.MismatchError](err); ok && e.Version == 0 && !o.Registers {
				p.Note("The rows of %s are not checked yet: only --execute registers the subject %s.", f.Topic, e.Subject)
				return nil
			}
			return err
		}
	}
	return errors.Join(faults...)
}

// outdatedContributions returns meta.Restore.Refilled. Other groupings must keep theirs: a fill
// goes by today's functions, and their rows may count by earlier ones.
func (m *migration) outdatedContributions() (stores []string) {
	flow := graph.NewFlow(graph.Parents|graph.Repartitions, m.Client.Graph.Subs...)
	placesRows := m.placesRows()
	isRewritten := func(store string) bool {
		_, isLoaded := m.Rows[store]
		return isLoaded || slices.Contains(m.Convert, store)
	}
	hasRewrittenStore := func(n *graph.Node) bool { return slices.ContainsFunc(n.Together, isRewritten) }
	hasStore := func(n *graph.Node) bool { return n.WrittenStore != "" }
	isTable := func(n *graph.Node) bool { return hasStore(n) && n.Holds != graph.UntilEventTime } // not a buffer
	for sink := range flow.Output {
		for _, d := range flow.Sub[sink].Stores {
			if !d.Layout.HasContributions || !slices.Contains(sink.Together, d.Name) {
				continue
			}
			grouping := slices.Concat(flow.Upstream(isTable, sink), flow.Downstream(hasStore, sink))
			if placesRows || slices.ContainsFunc(grouping, hasRewrittenStore) {
				stores = append(stores, d.Full())
			}
		}
	}
	return stores
}

// placesRows reports whether a function of the user moves the rows of a store.
func (m *migration) placesRows() bool {
	return slices.ContainsFunc(m.Fills, func(f *savepoint.Fill) bool {
		if f.Decl == nil || f.Sub == nil {
			return false
		}
		given := m.funcOf(f.Decl.Name)
		return (given.Key != nil || given.Partition != nil) && slices.ContainsFunc(m.Feeders(f), hasChanged)
	})
}

func (m *migration) apply(f *savepoint.Fill) (err error) {
	switch {
	case f.Decl == nil:
		return m.moveUnread(f)
	case f.Sub == nil || f.Decl.Source != "":
		return m.moveTable(f)
	}
	name := f.Decl.Name
	store, _ := m.catalog.Store(name)
	file, isLoaded := m.Rows[name]
	switch isConverted := slices.Contains(m.Convert, name); {
	case slices.Contains(m.Refilled, f.Decl.Full()) && !isLoaded && !isConverted:
		f.Saved, f.Rows = nil, m.Savepoint.Rows(nil) // the task fills it from the new rows
		return nil
	case isLoaded && isConverted:
		return savepoint.Refuse("store %s has both --rows and --convert; give one of them", name)
	case isLoaded:
		return cmp.Or(m.checkSubscribed(f), m.checkLoadable(f), m.load(f, store, file))
	case isConverted:
		err = cmp.Or(m.checkSubscribed(f), m.convert(f))
	case f.Saved != nil && f.Saved.Role == savepoint.Input:
		err = m.fromSource(f, store)
	default:
		readOnly, _ := text.New(m.ctx, m.Client.Graph, m.Application).Store(name)
		decodeFirst(f, readOnly)
	}
	return cmp.Or(err, m.move(f, store))
}

// funcOf returns the functions that were given for a store.
func (m *migration) funcOf(store string) (out Func) {
	for _, f := range m.Funcs {
		if f.Store == store && f.Convert != nil {
			out.Old, out.Convert = f.Old, f.Convert
		} else if f.Store == store {
			out.Key, out.Partition = f.Key, f.Partition
		}
	}
	return out
}

// call calls a function of the user. nil stands for a zero argument.
func call(f any, args ...any) (_ any, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the function panicked: %v", p)
		}
	}()
	v, in := reflect.ValueOf(f), make([]reflect.Value, len(args))
	for i, a := range args {
		if want := v.Type().In(i); a == nil {
			in[i] = reflect.Zero(want)
		} else if in[i] = reflect.ValueOf(a); !in[i].Type().AssignableTo(want) {
			return nil, fmt.Errorf("the function takes %v instead of %T", want, a)
		}
	}
	out := v.Call(in)
	if len(out) > 1 {
		err, _ = out[1].Interface().(error)
	}
	return out[0].Interface(), err
}
