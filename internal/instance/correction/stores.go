package correction

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/state"
)

// target is a store that a correction changes.
type target struct {
	*text.Store
	slot  int
	keys  *text.Codec // of the keys of records
	key   []byte      // encoded
	found []state.Found
}

// together returns the stores of the operator that writes a store. A processor has only those that
// are not another operator's.
func (x *correction) together(store string) (names []string, isProcessor bool) {
	writers := graph.NewFlow(graph.Parents, x.sub).Writers
	isOperator := func(n *graph.Node) bool { return !n.IsProcessor }
	owners := func(store string) (all []*graph.Node) {
		for _, n := range x.sub.Nodes {
			if isOperator(n) && slices.Contains(n.Together, store) {
				all = append(all, n)
			}
		}
		return all
	}
	names, nodes := []string{store}, owners(store)
	if isProcessor = len(nodes) == 0; isProcessor {
		nodes = writers[store]
	}
	for _, n := range nodes {
		for _, name := range n.Together {
			if !slices.Contains(names, name) && (!isProcessor || len(owners(name)) == 0) {
				names = append(names, name)
			}
		}
	}
	isLeftOut := func(name string) bool { // an operator may have stores in other sub-topologies
		return !slices.ContainsFunc(x.sub.Stores, func(d *state.Decl) bool { return d.Name == name })
	}
	return slices.DeleteFunc(names, isLeftOut), isProcessor
}

// choose finds the stores that the request changes, and refuses it if that cannot be right.
func (x *correction) choose(ctx context.Context, catalog *text.Catalog) error {
	if x.isNote() || x.isMember() {
		return x.chooseNamed(ctx, catalog)
	}
	names, isProcessor := x.together(x.Store)
	if x.Sweep != nil && !isProcessor {
		x.IsWide = false
	}
	if x.isProcessor = isProcessor; x.IsWide && !isProcessor {
		return invalid{fmt.Errorf("store %q is not that of a processor; leave --all-stores out", x.Store)}
	} else if x.IsWide && !x.Window.IsZero() {
		return invalid{errors.New("--window is about one store; leave --all-stores out")}
	}
	for _, name := range names {
		s, err := catalog.Store(name)
		if err != nil {
			return err
		}
		d, t := s.Decl, x.targetOf(ctx, s)
		switch {
		case name == x.Store:
			x.main = t
		case x.Op == Set:
			x.beside = append(x.beside, d)
			continue
		case isProcessor && (!x.IsWide || t.keys.Type() != x.main.keys.Type()):
			x.beside = append(x.beside, d)
			continue
		}
		if x.Op == Erase && d.Layout.Erasure.Refusal != "" {
			return unfit{fmt.Errorf("no key can be erased from store %q: %s", name, d.Layout.Erasure.Refusal)}
		}
		x.targets = append(x.targets, t)
	}
	// Operators downstream may read the second store of a table whose delete they get.
	rank := func(t *target) int {
		if t.Decl.Layout.IsInternal {
			return t.slot - len(x.sub.Stores)
		}
		return t.slot
	}
	slices.SortFunc(x.targets, func(a, b *target) int { return rank(a) - rank(b) })
	isShown := func(t *target) bool { return !t.Decl.Layout.IsInternal }
	if i := slices.IndexFunc(x.targets, isShown); i >= 0 && !isShown(x.main) {
		x.main = x.targets[i]
	}
	return x.refusal()
}

func (x *correction) targetOf(ctx context.Context, s *text.Store) *target {
	keys := KeysOf(ctx, x.in.Cluster().Application, s.Decl)
	return &target{Store: s, slot: slices.Index(x.sub.Stores, s.Decl), keys: keys}
}

// refusal returns why the stores cannot be corrected as requested, or nil.
func (x *correction) refusal() error {
	d := x.main.Decl
	_, isTable := x.sub.Tables[d.Name]
	switch isOwn := d.Layout.IsInternal || d.Derived || d.Read == nil; {
	case x.Op == Erase && d.Derived && isTable && len(x.targets) == 1:
		return unfit{fmt.Errorf("store %q follows the table upstream; erase the key there", d.Name)}
	case x.Op == Erase && !(x.IsPart && x.Partition != nil) && (isOwn || d.IsIndexed):
		return fmt.Errorf("an erase in store %q needs the command of the instance's release; use that", d.Name)
	case x.Op == Erase && !x.Window.IsZero() && d.Layout.IsByID:
		return invalid{fmt.Errorf("store %q has no windows; leave --window out", d.Name)}
	case x.Op == Erase && d.Layout.Erasure.Tail > 0 && x.hasTail():
		return invalid{fmt.Errorf("an erase takes all slots and windows of a key from store %q; give the key alone", d.Name)}
	case x.Op == Erase:
	case isOwn:
		return fmt.Errorf("only its operator can set the entries of store %q", d.Name)
	case d.IsIndexed:
		return fmt.Errorf("only its operator can set store %q, because an index has the order of its slots; "+
			"`state erase` deletes all of a key", d.Name)
	case x.decider() != nil && (d.IsLost == nil || x.Window.IsZero()): // else see mayBeSet
		return x.followsDecider()
	case d.Elements != nil:
		return fmt.Errorf("only its processor can set the elements of store %q; `state erase` deletes all of a key", d.Name)
	}
	return nil
}

// decider returns the second store from which the values of the main one follow, or nil.
func (x *correction) decider() *state.Decl {
	table := x.sub.Tables[x.main.Decl.Name]
	i := slices.IndexFunc(x.beside, func(d *state.Decl) bool { return d.Layout.Decides })
	if i < 0 || table.Node == nil || table.Node.Keys == graph.ListKeys {
		return nil
	}
	return x.beside[i]
}

func (x *correction) followsDecider() error {
	return fmt.Errorf("only its operator can set store %q, because its values follow from store %q while they can "+
		"change; `state erase` deletes a key from both", x.main.Decl.Name, x.decider().Name)
}

// mayBeSet refuses a value that follows from a second store, unless its window has closed, and a
// new row that would expire at once. Only the task's goroutine may call it.
func (x *correction) mayBeSet(task *worker.Task) error {
	if err := x.mayBeAdded(task); err != nil {
		return err
	}
	if x.decider() == nil {
		return nil
	}
	// A record at the start of a window is in no later one, so it is lost once that window has closed.
	clocks, err := task.StoreClocks(nil)
	if d := x.main.Decl; err == nil && !d.IsLost(x.Window.UnixMilli(), clocks[d.Name].Now) {
		return x.followsDecider()
	}
	return err
}

// mayBeErased refuses a group that may still have rows upstream. The next change of such a row
// would be taken out of a new aggregate that never had it.
func (x *correction) mayBeErased() error {
	d := x.main.Decl
	if !x.sub.Tables[d.Name].Subtracts || x.HasNoRows || len(x.main.found) == 0 {
		return nil
	}
	// A minimum or a maximum is deleted with its last row. Other aggregates go back to zero.
	v, err := x.main.Value.Decode(x.main.found[0].Value)
	if err == nil && len(x.targets) == 1 && isBlank(reflect.ValueOf(v)) {
		return nil
	}
	return fmt.Errorf("the group is not empty in store %q, and a later change of one of its rows would be taken out of "+
		"an aggregate that never had it; delete or erase the rows upstream first, and let that be processed. "+
		"If the table upstream has no row of the group, add --rows-gone", d.Name)
}

// isBlank is IsZero, except that it looks behind pointers, and takes empty maps and slices for nil.
func isBlank(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Invalid:
		return true
	case reflect.Pointer, reflect.Interface:
		return isBlank(v.Elem())
	case reflect.Map, reflect.Slice:
		return v.Len() == 0
	case reflect.Struct:
		for i := range v.NumField() {
			if !isBlank(v.Field(i)) {
				return false
			}
		}
		return true
	}
	return v.IsZero()
}

// hasTail reports whether the user has typed a key with its slot or window, as for `state get`.
// Taken for a string, it would be a key that nobody has.
func (x *correction) hasTail() bool {
	var members map[string]any
	if json.Unmarshal(x.Key, &members) != nil {
		return false
	}
	for name := range members {
		if strings.EqualFold(name, "key") && len(members) > 1 {
			_, err := x.main.Key.Parse(x.Key)
			return err == nil
		}
	}
	return false
}

// longestSearch is how long the tasks of a worker stand still for one. A client waits a bit longer.
const longestSearch = 25 * time.Second

// rows returns the rows that an erase takes from a store. Only the task's goroutine may call it.
func (x *correction) rows(ctx context.Context, task *worker.Task, t *target, n *size) (found []state.Found, err error) {
	s := state.Selection{Key: t.key, Start: -1, AsMember: x.isMember(), Done: ctx.Done()}
	if !x.Window.IsZero() && t.IsWindowed() {
		s.Start = x.Window.UnixMilli()
	}
	var refusal error
	err = t.Decl.RowsOf(task.Stores().All()[t.slot], s, task.Clocks().CommittedTime(), func(f state.Found) bool {
		if check := t.Decl.Layout.Erasure.Check; check != nil {
			refusal = check(f.Value)
		}
		f.Key, f.Value = bytes.Clone(f.Key), append([]byte{}, f.Value...)
		found = append(found, f)
		return n.add(f) && refusal == nil
	})
	if refusal != nil {
		return nil, fmt.Errorf("the key cannot be erased from store %q: %w", t.Decl.Name, refusal)
	}
	if errors.Is(err, state.ErrUnfinished) {
		return nil, fmt.Errorf("store %q is too large to be searched within %v, while its task stands still; "+
			"try again when it has fewer rows: %w", t.Decl.Name, longestSearch, err)
	}
	return found, cmp.Or(err, n.check(x.main))
}

// gather finds what the request is about in a task. Only the task's goroutine may call it.
func (x *correction) gather(ctx context.Context, task *worker.Task) (err error) {
	if x.Op == Set {
		x.main.found, err = x.look(func(q *state.Question, visit visitor) error {
			return state.Ask(task.Stores().All()[x.main.slot], q, task.Clocks().CommittedTime(), visit)
		})
		return cmp.Or(err, x.mayBeSet(task))
	}
	ctx, cancel := context.WithTimeout(ctx, longestSearch)
	defer cancel()
	var n size
	for _, t := range x.targets {
		if t.found, err = x.rows(ctx, task, t, &n); err != nil {
			return err
		}
	}
	return x.mayBeErased()
}

// total returns the number of rows that were found.
func (x *correction) total() (n int) {
	for _, t := range x.targets {
		n += len(t.found)
	}
	return n
}

// All entries of a key must fit into one transaction.
const mostEntries, mostBytes = 100_000, 64 << 20

type size struct{ entries, bytes int }

// add counts an entry, and reports whether all still fit.
func (s *size) add(f state.Found) bool {
	s.entries, s.bytes = s.entries+1, s.bytes+len(f.Key)+len(f.Value)
	return s.fits()
}

func (s *size) fits() bool { return s.entries <= mostEntries && s.bytes <= mostBytes }

func (s *size) check(main *target) error {
	if s.fits() {
		return nil
	}
	remedy := "no command can erase it while it is that large"
	if d := main.Decl; main.IsWindowed() && !d.Layout.IsByID && !d.Layout.IsInternal {
		remedy = "let them expire, or erase single windows with --window"
	} else if d.TTL > 0 || d.Retention > 0 {
		remedy = "let them expire"
	}
	return fmt.Errorf("the key has more than %d entries or %d MiB, too much for one transaction; %s",
		mostEntries, mostBytes>>20, remedy)
}
