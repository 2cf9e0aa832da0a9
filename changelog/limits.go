package changelog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// timeLimits are the settings by which a broker refuses timestamps.
var timeLimits = []string{timeAhead, timeBehind, timeDifference}

// change is an attempt to raise a limit.
type change struct {
	until time.Time // the new value should show by then
	err   error     // why the limit is still low after that
}

// showsWithin is how long brokers may take to report a change that they have accepted.
const showsWithin = 30 * time.Second

var errNoEffect = errors.New("the broker accepted the change, but does not report it")

var errCannotAlter = errors.New("the brokers lack the request IncrementalAlterConfigs")

// cannotAlter reports whether a broker lacks the request that changes a setting. The client has no
// exported error for that.
func cannotAlter(ctx context.Context, adm *kadm.Client) bool {
	brokers, _ := adm.ApiVersions(ctx) // without an answer, the caller reports its own error
	return slices.ContainsFunc(brokers.Sorted(), func(b kadm.BrokerApiVersions) bool {
		_, has := b.KeyMaxVersion(kmsg.IncrementalAlterConfigs.Int16())
		return b.Err == nil && !has
	})
}

// value returns the wanted value of a setting. No topic is created with timeDifference, because
// newer brokers refuse it.
func (w wanted) value(key string) string {
	if key == timeDifference {
		return cmp.Or(w.config[key], anyTime)
	}
	return w.config[key]
}

// leaveOut removes an optional setting from the next attempt to create the topic: the one that the
// broker's message names, or else the next. It returns false if none is left. Limits go first,
// because they are raised afterwards if they are too low.
func (w wanted) leaveOut(message string) bool {
	optional := []string{timeAhead, timeBehind, retentionBytes}
	for _, key := range slices.Sorted(maps.Keys(w.preferred())) {
		if w.Common[key] == "" && w.Overrides[key] == "" { // the user's own value is no mere preference
			optional = append(optional, key)
		}
	}
	optional = slices.DeleteFunc(optional, func(key string) bool { return w.initial[key] == "" })
	if len(optional) == 0 {
		return false
	}
	named := slices.IndexFunc(optional, func(key string) bool { return strings.Contains(message, key) })
	delete(w.initial, optional[max(named, 0)])
	return true
}

// short returns the names of the limits that are lower than the topic's store needs, and that may
// still rise.
func (w wanted) short(config map[string]string) []string {
	keys := append([]string{compactionLag}, timeLimits...)
	if _, deletes := policies(config[cleanupPolicy]); deletes && w.Kind.deletes() {
		keys = append(keys, retentionMS, retentionBytes)
	}
	return slices.DeleteFunc(keys, func(key string) bool {
		c, tried := w.raised[key]
		return !shorter(key, config[key], w.value(key)) || tried && time.Now().After(c.until)
	})
}

// raise sets limits of topics to what their stores need. An example is a window that got a longer
// grace. Each limit has its own request, because a policy may forbid some. If a limit stays low,
// verify decides whether the topic can be used as it is.
func (e *ensurer) raise(ctx context.Context, short map[string][]string) error {
	for _, name := range slices.Sorted(maps.Keys(short)) {
		w := e.wanted[name]
		for _, key := range short[name] {
			if _, tried := w.raised[key]; tried {
				continue
			}
			set := kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: kadm.StringPtr(w.value(key))}
			altered, err := e.adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{set}, name)
			if err != nil && cannotAlter(ctx, e.adm) {
				w.raised[key] = change{err: errCannotAlter}
				continue
			}
			if err != nil {
				return fmt.Errorf("setting %s of topic %s: %w", key, name, err)
			}
			for _, a := range altered {
				if a.Err == nil {
					w.raised[key] = change{time.Now().Add(showsWithin), errNoEffect}
				} else if !kerr.IsRetriable(a.Err) {
					w.raised[key] = change{err: a.Err}
				}
			}
		}
	}
	return nil
}
