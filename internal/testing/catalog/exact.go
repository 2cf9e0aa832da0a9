//go:build scenarios

package catalog

import "slices"

// In the reference, the origin of each result is the number of the record of the log at which it
// was sent. So these models know what each record finds, where the others allow for any order.

// knowsOrder reports whether the node is part of a reference, and gets each record at its origin.
func (b *batch) knowsOrder() bool {
	return b.reference != nil && b.isDecided(b.reference) && !b.isExposed && !b.isDelayed()
}

// isDelayed reports whether an operator upstream sends records later than it gets them.
func (n *node) isDelayed() bool {
	return slices.ContainsFunc(n.leaders(), func(p *node) bool { return p.has(holds|delays) || p.isDelayed() })
}

// placeOf returns the time that the log had reached when a record came.
func (b *batch) placeOf(r rec) int64 { return b.log[min(r.origin, len(b.log))-1].place }

// withSteps returns the results of a node in the reference, with their origins.
func (j *judge) withSteps(n *node) []rec {
	all := slices.Clone(j.facts[n.index].seen)
	for i := range all {
		all[i].origin = j.reference.results[n.output()][i].step
	}
	return all
}

// rowInLog finds the last row before the record, unless that has expired. Updates that follow from
// the same input record may come before or after it.
func rowInLog(b *batch, r rec, byKey map[name][]rec) found {
	updates := byKey[r.name]
	from := len(where(updates, func(row rec) bool { return row.origin < r.origin }))
	to := len(where(updates, func(row rec) bool { return row.origin <= r.origin }))
	f := found{slices.Clone(updates[max(from-1, 0):to]), from == 0, always}
	table := b.parents[1]
	for i, row := range f.rows {
		switch {
		case table.rowTTL == 0 || row.time+table.rowTTL > b.placeOf(r):
		case table.ttl > 0 && (table.isSource() || table.in[0] != aGroupedTable):
			f.rows[i].isDelete = true
		default: // the row follows from others, and may stay until their deletes come
			f.mayMiss = true
		}
	}
	return f
}

// expectLives expects the updates of an aggregate with a TTL: it begins again at each record that
// comes once the log has reached the end of the TTL.
func (b *batch) expectLives(f fold, records []rec) {
	var life []rec
	for _, r := range records {
		if len(life) > 0 && latest(life)+b.ttl <= b.placeOf(r) {
			life = nil
		}
		life = append(life, r)
		b.send(f.of(life))
	}
}
