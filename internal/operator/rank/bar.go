package rank

import "container/heap"

// Bar has the best orders of one key that a task has sent to a ranking.
type Bar struct {
	orders worstFirst // a heap once it has n
}

// Admits reports whether an order may be among the best n: fewer than n better ones came before.
// grown is by about how many bytes the Bar has grown.
func (b *Bar) Admits(order []byte, n int) (ok bool, grown int) {
	switch {
	case len(b.orders) < n:
		if b.orders = append(b.orders, string(order)); len(b.orders) == n {
			heap.Init(&b.orders)
		}
		return true, len(order) + 32
	case string(order) >= b.orders[0]:
		return string(order) == b.orders[0], 0 // the bytes of the values decide a tie
	}
	grown, b.orders[0] = len(order)-len(b.orders[0]), string(order)
	heap.Fix(&b.orders, 0)
	return true, grown
}

// worstFirst implements heap.Interface.
type worstFirst []string

func (h worstFirst) Len() int           { return len(h) }
func (h worstFirst) Less(i, j int) bool { return h[i] > h[j] }
func (h worstFirst) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *worstFirst) Push(x any)        { *h = append(*h, x.(string)) }

func (h *worstFirst) Pop() (last any) {
	*h, last = (*h)[:len(*h)-1], (*h)[len(*h)-1]
	return last
}
