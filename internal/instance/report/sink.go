package report

import "time"

// SinkState is a SQL sink that is attached to the instance.
type SinkState struct {
	Name, Topic string
	Partitions  []SinkPartition // those of this instance
	Total       int             // partitions of the topic; 0 if unknown
}

// SinkPrefix begins the names of SQL sinks among those of nodes, which have no spaces.
const SinkPrefix = "sink "

// Node returns the name of the sink on the page, and in notice.Notice.Node.
func (s SinkState) Node() string { return SinkPrefix + s.Name }

// SinkPartition is how far a SQL sink has come in a partition.
type SinkPartition struct {
	Partition     int32
	Started       time.Time     // when the partition came to this instance; the counts begin there
	Lag           int64         // offsets up to the last stable offset
	IsMeasured    bool          // the last request for that offset has worked; else Lag may be higher
	Behind        time.Duration // since the partition ended where the sink is now; 0 without lag
	Rows, Retries int64
}

// Sink adds a SQL sink. Snapshot calls state with the lock, so it must neither wait nor report.
func (s *Status) Sink(state func() SinkState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sinks = append(s.sinks, state)
}

// Group returns the consumer group to which the sink of an application copies its offsets.
func (s SinkState) Group(app string) string { return app + "-sqlsink-" + s.Name }
