package order

// byHead is a binary heap of runs. Each record passes it, and container/heap would take two calls
// through an interface for each level.
type byHead []*run

func (h *byHead) push(r *run) {
	*h = append(*h, r)
	runs, i := *h, len(*h)-1
	for i > 0 && r.head.isBefore(&runs[(i-1)/2].head) {
		runs[i] = runs[(i-1)/2]
		i = (i - 1) / 2
	}
	runs[i] = r
}

// pop removes the first run.
func (h *byHead) pop() {
	last := len(*h) - 1
	(*h)[0] = (*h)[last]
	*h = (*h)[:last]
	if last > 0 {
		h.fixFirst()
	}
}

// fixFirst moves the first run to its place, after its head has changed.
func (h byHead) fixFirst() {
	r, i := h[0], 0
	for child := 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) && h[child+1].head.isBefore(&h[child].head) {
			child++
		}
		if !h[child].head.isBefore(&r.head) {
			break
		}
		h[i] = h[child]
		i = child
	}
	h[i] = r
}
