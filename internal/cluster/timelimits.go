package cluster

import "math"

// timeLimits say how far ahead of the broker's clock, and behind it, a topic accepts records.
type timeLimits struct {
	ahead, behind       int64  // ms
	aheadKey, behindKey string // the settings that say so; empty without a limit
}

// century is a duration, in ms, that counts as no limit. Some brokers cap durations at 292 years.
const century = 100 * 365 * 24 * 60 * 60 * 1000

var noTimeLimits = timeLimits{ahead: math.MaxInt64, behind: math.MaxInt64}

func timeLimitsOf(s Settings) timeLimits {
	limits := noTimeLimits
	if s.HasAppendTime { // the broker sets the time
		return limits
	}
	for name, setting := range s.all {
		limits.read(name, setting.Or(century))
	}
	return limits
}

// read takes over a setting of the topic, if it limits timestamps.
func (x *timeLimits) read(key string, ms int64) {
	if ms >= century {
		return
	}
	// Before Kafka 4.0, this setting holds in each direction that has no limit of its own.
	isBoth := key == "message.timestamp.difference.max.ms"
	if key == "message.timestamp.after.max.ms" || isBoth && x.aheadKey == "" {
		x.ahead, x.aheadKey = ms, key
	}
	if key == "message.timestamp.before.max.ms" || isBoth && x.behindKey == "" {
		x.behind, x.behindKey = ms, key
	}
}
