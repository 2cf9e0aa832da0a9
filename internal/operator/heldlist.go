package operator

// PatchHeldList applies the change of one rank to the list that h holds for k, and returns the
// result. ok is false if h holds no list, or its length changes. A row that rises changes all slots
// on its way, and reading the list for each would take quadratic time.
func PatchHeldList[K comparable, V any](h *CommitBuffer[K, []V], k K, rank int, c Change[V]) (list []V, ok bool) {
	i, isHeld, _, _ := h.find(k)
	if !isHeld {
		return nil, false
	}
	list = h.rows[i].change.New
	if !c.HasNew || rank >= len(list) {
		return nil, false
	}
	list[rank] = c.New
	return list, true
}
