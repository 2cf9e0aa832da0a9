package changelog

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// verify compares a topic with its wanted configuration. Differences that lose state or give wrong
// results are faults. Other differences are notes.
func (e *ensurer) verify(w wanted, partitions int32, config map[string]string) (notes []string, faults []error) {
	fault := func(remedy, format string, args ...any) {
		faults = append(faults, &TopicError{w.Name, fmt.Sprintf(format, args...), remedy})
	}
	judged := map[string]bool{cleanupPolicy: true, timestampType: true, retentionMS: true, retentionBytes: true,
		timeAhead: true, timeBehind: true, timeDifference: true}

	if partitions != w.Partitions {
		fault(e.partitionRemedy(w), "it has %d partitions, %s needs %d", partitions, w.owner(), w.Partitions)
	}
	if got, ok := config[timestampType]; ok && got != createTime {
		fault(e.alterCommand(w, timestampType), "%s is %s: records would get the broker's time instead of their own",
			timestampType, got)
	}
	got := config[cleanupPolicy]
	compacts, deletes := policies(got)
	wantCompacts, wantDeletes := policies(w.config[cleanupPolicy])
	switch {
	case deletes && !wantDeletes:
		fault(e.alterCommand(w, cleanupPolicy)+" (rows that were deleted before are lost; "+
			"a reset builds the state again, but only from what the inputs still retain)",
			"%s is %s: rows of %s that have not changed for a while would be deleted, it must be %s", cleanupPolicy, got,
			w.owner(), w.config[cleanupPolicy])
	case compacts && !wantCompacts:
		fault(e.alterCommand(w, cleanupPolicy), "%s is %s: records that %s needs would be compacted away, it must be %s",
			cleanupPolicy, got, w.owner(), w.config[cleanupPolicy])
	case compacts != wantCompacts || deletes != wantDeletes:
		notes = append(notes, fmt.Sprintf("%s is %q instead of %q: the topic only takes more room", cleanupPolicy, got,
			w.config[cleanupPolicy]))
	}
	if deletes && w.Kind.deletes() {
		if got, want := config[retentionMS], w.config[retentionMS]; shorter(retentionMS, got, want) {
			fault(e.alterCommand(w, retentionMS), "%s is %s: records that %s needs would be deleted, it must be at least %s",
				retentionMS, got, w.owner(), want)
		}
		if got := config[retentionBytes]; shorter(retentionBytes, got, unlimited) {
			fault(e.commandFor(w.Name, retentionBytes, unlimited),
				"%s is %s: records that %s needs would be deleted, it must be -1", retentionBytes, got, w.owner())
		}
	}
	if w.Kind == Versioned {
		judged[compactionLag] = true
		if got, want := config[compactionLag], w.config[compactionLag]; shorter(compactionLag, got, want) {
			fault(e.alterCommand(w, compactionLag), "%s is %s: older versions that %s needs would be compacted away, "+
				"it must be at least %s", compactionLag, got, w.owner(), want)
		}
	}
	for _, key := range timeLimits {
		if shorter(key, config[key], w.value(key)) {
			notes = append(notes, fmt.Sprintf("%s is %s, and setting it failed (%v): a record further from the clock "+
				"will end the application; %s", key, config[key], w.raised[key].err, e.alterCommand(w, key)))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(w.config)) {
		if got, ok := config[key]; !judged[key] && ok && got != w.config[key] {
			notes = append(notes, fmt.Sprintf("%s is %s instead of %s", key, got, w.config[key]))
		}
	}
	return notes, faults
}

// century is a duration, in ms, that counts as no limit. Some brokers cap durations at 292 years.
const century = 100 * 365 * 24 * 60 * 60 * 1000

// shorter reports whether the limit got of a setting is lower than want. -1 means no limit. If got
// is empty because the broker does not report it, shorter returns false.
func shorter(key, got, want string) bool {
	if got == "" || got == unlimited || key != retentionBytes && number(got) >= century {
		return false
	}
	return want == unlimited || number(got) < number(want)
}

// number parses a setting in ms or bytes. It returns 0 if the setting is not a number.
func number(s string) int64 {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// millis converts ms to a duration. It returns the longest duration if ms is too large.
func millis(ms int64) time.Duration {
	if ms > math.MaxInt64/int64(time.Millisecond) {
		return math.MaxInt64
	}
	return time.Duration(ms) * time.Millisecond
}

func (e *ensurer) partitionRemedy(w wanted) string {
	return fmt.Sprintf("if it has records, see docs/rescaling.md; if it is empty, as when a broker has created it, run "+
		"kafka-topics.sh --bootstrap-server %s --delete --topic %s", e.broker,
		strings.ReplaceAll(w.Name, ".", "'[.]'")) // --topic takes a regular expression
}

// alterCommand returns the command that sets one setting of the topic to the wanted value.
func (e *ensurer) alterCommand(w wanted, key string) string {
	return e.commandFor(w.Name, key, w.value(key))
}

func (e *ensurer) commandFor(topic, key, value string) string {
	return fmt.Sprintf("run kafka-configs.sh --bootstrap-server %s --alter --entity-type topics --entity-name %s "+
		"--add-config '%s=%s'", e.broker, topic, key, quoted(value))
}

// quoted puts a list in brackets, as kafka-configs.sh requires.
func quoted(value string) string {
	if strings.Contains(value, ",") {
		return "[" + value + "]"
	}
	return value
}

func (e *ensurer) createCommand(w wanted) string {
	var b strings.Builder
	fmt.Fprintf(&b, "kafka-topics.sh --bootstrap-server %s --create --topic %s --partitions %d", e.broker, w.Name,
		w.Partitions)
	if w.Replicas > 0 {
		fmt.Fprintf(&b, " --replication-factor %d", w.Replicas)
	}
	for _, key := range slices.Sorted(maps.Keys(w.initial)) {
		fmt.Fprintf(&b, " --config '%s=%s'", key, w.config[key])
	}
	return b.String()
}
