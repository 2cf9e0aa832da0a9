package stores

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// Edits corrects and erases rows from outside. It has what operators have registered for that, so
// that they learn of each change.
type Edits struct {
	set *Set

	edited  func(store string, e state.Edit)
	erased  []func()
	erasers map[string]func(name []byte)                 // by store
	members map[string]func(row state.Found, key []byte) // by store

	isCorrecting bool
	erasure      *current.Erasure                   // from SetOutputs
	risks        map[*graph.Node]graph.ErasureRisks // filled by the first erasure that needs them
}

// OnEdited registers the function that sends a corrected row of a table downstream.
func (x *Edits) OnEdited(f func(store string, e state.Edit)) { x.edited = f }

// OnErased registers a function that is called when rows were erased without their operator. It
// must forget what the operator remembers of them.
func (x *Edits) OnErased(f func()) { x.erased = append(x.erased, f) }

// EraseWith registers the function that erases a row of a store, in place of state.Eraser.
func (x *Edits) EraseWith(store string, f func(name []byte)) {
	if x.erasers == nil {
		x.erasers = make(map[string]func([]byte))
	}
	x.erasers[store] = f
}

// OnMemberErased registers the function that EraseMember calls for each row of a store.
func (x *Edits) OnMemberErased(store string, f func(row state.Found, key []byte)) {
	if x.members == nil {
		x.members = make(map[string]func(state.Found, []byte))
	}
	x.members[store] = f
}

// IsCorrecting reports whether the present update follows from a correction, and not from a record.
// It then reaches the groups of closed windows too.
func (x *Edits) IsCorrecting() bool { return x.isCorrecting }

// SetCorrecting is called around a correction, also by an operator that gets one through a
// repartition topic.
func (x *Edits) SetCorrecting(is bool) { x.isCorrecting = is }

// SetOutputs sets current.Erasure.Outputs for the next erasures.
func (x *Edits) SetOutputs(topics []string) { x.erasure = &current.Erasure{Outputs: topics} }

// ErasesUnsent reports whether an erasure makes a node delete a row that it seems never to have
// sent. keepsRow is set if the node's input still has a row, as an aggregate of the erased key may.
func (x *Edits) ErasesUnsent(e *current.Erasure, n *graph.Node, keepsRow bool) bool {
	risks := x.risksOf(n)
	// Another branch may just have written that row, and the delete would remove it.
	mayHitRightRow := keepsRow && risks.SharesOutput
	return x.MayTell(e, n) && !mayHitRightRow && !risks.CountsJoins
}

// MayTell reports whether the outputs downstream of a node may learn the keys of an erasure.
func (x *Edits) MayTell(e *current.Erasure, n *graph.Node) bool {
	outputs := x.risksOf(n).Outputs
	isAllowed := func(topic string) bool { return slices.Contains(e.Outputs, topic) }
	return len(outputs) == 0 || slices.ContainsFunc(outputs, isAllowed)
}

func (x *Edits) risksOf(n *graph.Node) graph.ErasureRisks {
	risks, isKnown := x.risks[n]
	if !isKnown {
		if x.risks == nil {
			x.risks = make(map[*graph.Node]graph.ErasureRisks)
		}
		risks = x.set.config.Graph.ErasureRisksOf(n)
		x.risks[n] = risks
	}
	return risks
}

// Edit gives entries of a store another value, or deletes them if value is nil, the last entry
// first. A table sends each change downstream as an update.
func (x *Edits) Edit(slot int, entries []state.Found, value []byte) error {
	c := &x.set.config
	d := c.Sub.Stores[slot]
	table, isTable := c.Sub.Tables[d.Name]
	isDelete := value == nil
	if isDelete && !isTable && d.Layout.Form != state.ByVersion {
		x.erase(slot, entries)
		return nil
	}
	for _, entry := range slices.Backward(entries) {
		x.begin(entry.At, false)
		c.Current.SetNode(table.Node)
		e := x.set.live[slot].(state.Editor).Edit(entry, value)
		if !isTable || e.IsHistory { // only the newest version of a row is sent downstream
			continue
		}
		if !table.SendsOld {
			e.Old = nil
		} else if e.OldErr != nil {
			return fmt.Errorf("operators downstream need the old value, which cannot be decoded: %w", e.OldErr)
		}
		if d.Ends != nil {
			e.End = d.Ends(e.Start)
		}
		x.begin(e.At, isDelete)
		x.edited(d.Name, e)
	}
	return nil
}

// erase deletes rows that are not those of a table.
func (x *Edits) erase(slot int, rows []state.Found) {
	own := x.erasers[x.set.config.Sub.Stores[slot].Name]
	for _, row := range rows {
		x.begin(row.At, true)
		if own != nil {
			own(row.Key)
		} else {
			x.set.live[slot].(state.Eraser).Erase(row)
		}
	}
	for _, forget := range x.erased {
		forget()
	}
}

// EraseMember takes a key of the table upstream out of its groups. rows are those that
// state.Selection.AsMember has found.
func (x *Edits) EraseMember(slot int, rows []state.Found, key []byte) {
	leave := x.members[x.set.config.Sub.Stores[slot].Name]
	for _, row := range rows {
		x.begin(row.At, true)
		leave(row, key)
	}
}

// begin makes the change of a row the current record, so that its results get the row's time.
func (x *Edits) begin(at int64, isErasure bool) {
	now := x.set.config.Current
	now.BeginTimer(max(at, 0))
	now.Rec().Erasure = nil
	if isErasure {
		now.Rec().Erasure = cmp.Or(x.erasure, new(current.Erasure))
	}
}
