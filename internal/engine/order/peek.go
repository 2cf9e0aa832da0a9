package order

// Peek returns the payload of about the n-th record after the head, so that a store can read rows
// ahead. It does not look into files, and may miss records that were pushed since its last call.
func (q *Queue) Peek(n int) (payload []byte, ok bool) {
	if n >= len(q.peeked) && n < q.count {
		q.peek(2*n + 64 + 4*len(q.heads)) // it copies each run
	}
	if n >= len(q.peeked) {
		return nil, false
	}
	return q.peeked[n], true
}

// peek merges copies of the runs, up to a number of records.
func (q *Queue) peek(most int) {
	q.peeked = make([][]byte, 0, most)
	heads := make(byHead, len(q.heads))
	for i, r := range q.heads {
		heads[i] = new(*r)
	}
	for len(heads) > 0 && len(q.peeked) < most {
		r := heads[0]
		q.peeked = append(q.peeked, r.payload)
		if len(r.reading) == 0 && len(r.full) > 0 {
			r.reading, r.full = r.full[0].bytes, r.full[1:]
		} else if len(r.reading) == 0 {
			r.reading, r.writing = r.writing, nil
		}
		if len(r.reading) == 0 {
			heads.pop()
			continue
		}
		r.decodeHead()
		heads.fixFirst()
	}
}
