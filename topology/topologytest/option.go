package topologytest

import (
	"fmt"
	"time"
)

// Option is an option of New.
type Option interface{ set(*options) }

type options struct {
	partitions        int32
	topics            map[string]int32
	start             time.Time
	allowMoved        bool
	manual            bool
	maxIdle, maxAhead int64
	closeIdle         int64
	random            bool // set by RandomSpeeds
	seed              uint64
	delaysCalls       bool
	yield             func(items int, isResumed bool) bool // see engine.Env.Yield
	wake              func()                               // see engine.Env.Wake
	fault             string
}

type option func(*options)

func (f option) set(o *options) { f(o) }

// Partitions sets the number of partitions of all your topics. The default is 1. Repartition topics
// follow, as in an application. Use several: with one, a test cannot notice a missing Repartition.
func Partitions(n int) Option {
	return option(func(o *options) {
		o.partitions = int32(n)
		if n < 1 || n > maxPartitions {
			o.fault = fmt.Sprintf("Partitions(%d): give a number from 1 to %d", n, maxPartitions)
		}
	})
}

const maxPartitions = 10_000

// Topic sets the number of partitions of one of your topics. You can give different numbers to
// topics that must have the same, to test that they are rejected.
func Topic(name string, partitions int) Option {
	return option(func(o *options) {
		if o.topics == nil {
			o.topics = make(map[string]int32)
		}
		o.topics[name] = int32(partitions)
		if partitions < 1 || partitions > maxPartitions {
			o.fault = fmt.Sprintf("Topic(%q, %d): give a number from 1 to %d", name, partitions, maxPartitions)
		}
	})
}

// StartAt sets the start of the wall clock. The default is 2026-01-01 UTC.
func StartAt(t time.Time) Option { return option(func(o *options) { o.start = t }) }

// ManualCommit lets the test commit with Driver.Commit. So the test can look at the state between
// commits. By default, each Send and Advance commits.
func ManualCommit() Option { return option(func(o *options) { o.manual = true }) }

// MaxIdle sets how long a task waits for an input without records, as kolk.Config.MaxIdle does.
// Driver.Advance lets the time pass. Each record then waits as it does in an application, and
// reading an output or a store does not end that wait.
func MaxIdle(d time.Duration) Option {
	return option(func(o *options) { o.maxIdle = d.Milliseconds() })
}

// AllowMovedOffsets makes Driver.Upgrade accept gaps in the state, as kolk.Config.AllowMovedOffsets
// does.
func AllowMovedOffsets() Option { return option(func(o *options) { o.allowMoved = true }) }

// MaxAhead drops records whose event time is more than d ahead of the driver's wall clock, as
// kolk.Config.MaxAhead does. By default all event times are accepted.
func MaxAhead(d time.Duration) Option {
	return option(func(o *options) { o.maxAhead = d.Milliseconds() })
}

// CloseIdle moves stream time with the driver's wall clock when no record has come for d, as
// kolk.Config.CloseIdle does. Driver.Advance lets the time pass. d is at least a millisecond. By
// default, only records move stream time.
func CloseIdle(d time.Duration) Option {
	return option(func(o *options) {
		o.closeIdle = d.Milliseconds()
		if d < time.Millisecond {
			o.fault = fmt.Sprintf("CloseIdle(%v): give at least a millisecond, or leave it out", d)
		}
	})
}
