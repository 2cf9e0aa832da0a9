package engine

// Operators that Kafka Streams names otherwise: see Node.Operator.
const (
	AsyncOperator     = "LOOKUP-"
	FinalOperator     = "FINAL-"
	ProcessorOperator = "PROCESSOR-"
)

// NextTime returns the event time of an input's next record, and whether its queue has one.
func (t *Task) NextTime(input int) (at int64, ok bool, err error) {
	q := &t.queues[input]
	if !q.known {
		defer t.recoverError("process", &err)
		t.decodeHead(input)
	}
	return q.time, q.known, nil
}

// IdleTime returns the stream time to which CloseIdle has last moved the task; -1 if it never has.
func (m *Meta) IdleTime() int64 {
	if at, ok := m.Clocks[idleClock]; ok {
		return at
	}
	return -1
}

// StoreTime returns the stream time of the operator of a store, by NameHash. It is that of the task
// for a processor, and -1 if the input does not feed the store.
func (m *Meta) StoreTime(name uint32) int64 {
	p := m.Part(name)
	if p == nil {
		return -1
	}
	if at := p.Clocks[timeClock]; at >= 0 {
		return at
	}
	return m.StreamTime()
}
