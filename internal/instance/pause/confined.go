package pause

import (
	"context"
	"slices"
)

type confinedKey struct{}

// Confine returns a context with which an instance works only while the lease lasts. Otherwise it
// would read past the lease's offsets when an outage lets the lease expire.
func (l *Lease) Confine(ctx context.Context) context.Context {
	return context.WithValue(ctx, confinedKey{}, l.name)
}

// ConfinedTo returns the name of the lease that Confine has set, or "".
func ConfinedTo(ctx context.Context) string {
	name, _ := ctx.Value(confinedKey{}).(string)
	return name
}

// confine adds a pause that stops all tasks, if the instance has lost the lease that it needs.
func (h *Host) confine(all []Pause) []Pause {
	name := h.ConfinedTo
	if name == "" || slices.ContainsFunc(all, func(p Pause) bool { return p.Name == name }) {
		return all
	}
	stop := Request{Holder: name, Reason: "its lease has expired", NoDrain: true, ID: name}
	return append(all, Pause{Name: name, Request: stop, Stage: Paused})
}
