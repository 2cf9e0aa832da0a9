package report

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/processor"
)

// Losses makes notices of the records that operators lose. An operator gets a notice if it loses
// more than a trace of its records, in all tasks of the instance together. Only recent records
// count. So an old loss does not hide a new one, and the notice ends some time after the loss.
// Where a loss is unexpected, one record is enough: see graph.Node.IsUnexpected.
type Losses struct {
	windows map[lossKey]*lossWindow
	tasks   map[string]map[lossKey]lossCount // by task: records since the task was opened
}

// NewLosses returns Losses without records.
func NewLosses() *Losses {
	return &Losses{windows: make(map[lossKey]*lossWindow), tasks: make(map[string]map[lossKey]lossCount)}
}

// lossKey is an operator and a reason for which it loses records.
type lossKey struct {
	node   *graph.Node
	reason string
	goesOn bool // see drops.Loss.Forwarded
}

// mayBeMeant reports whether a correct program can lose many such records: it has declared that
// with OnDrop, or they have only found no match in a join.
func (k lossKey) mayBeMeant() bool {
	switch processor.Reason(k.reason) {
	case processor.NoRow, processor.RowNewer, processor.Closed:
		return true
	}
	_, isDeclared := k.node.DropPolicy(k.reason)
	return isDeclared || k.goesOn
}

// lossCount says how many records an operator has taken in, and how many of them it has lost.
type lossCount struct {
	taken, lost  int64
	behind       time.Duration // the largest distance of a lost record from stream time
	wasNudged    bool          // see drops.Loss
	followsNudge bool          // see drops.Loss
	endedAt      int64         // see drops.Loss
	input        *graph.Input  // see drops.Loss
	hasMaxAhead  bool          // see drops.Loss
	wasInSeconds bool          // see drops.Loss
}

func (c lossCount) plus(o lossCount) lossCount {
	return lossCount{c.taken + o.taken, c.lost + o.lost, max(c.behind, o.behind), c.wasNudged || o.wasNudged,
		c.followsNudge || o.followsNudge, max(c.endedAt, o.endedAt), cmp.Or(o.input, c.input),
		c.hasMaxAhead || o.hasMaxAhead, c.wasInSeconds || o.wasInSeconds}
}

// lossWindow counts the records of the current period and of the one before.
type lossWindow struct {
	start            time.Time // of the current period
	current, earlier lossCount
	lastLoss         time.Time
	hasNotice        bool
	hasNudgeNotice   bool
}

// A period ends after lossPeriod if it has lossSample records, which are enough to compute a share.
// It ends after lossPeriodMax in any case.
const (
	lossPeriod    = time.Minute
	lossPeriodMax = time.Hour
	lossSample    = 1000
)

// add counts records, and returns the sum of both periods. That has no loss once the last one is
// notice.Life ago: in light traffic, the periods alone would keep a notice for two hours.
func (w *lossWindow) add(c lossCount, now time.Time) lossCount {
	if age := now.Sub(w.start); age >= lossPeriodMax || age >= lossPeriod && w.current.taken >= lossSample {
		w.start, w.earlier, w.current = now, w.current, lossCount{}
	}
	w.current = w.current.plus(c)
	if c.lost > 0 {
		w.lastLoss = now
	}
	sum := w.earlier.plus(w.current)
	if now.Sub(w.lastLoss) >= notice.Life {
		return lossCount{taken: sum.taken}
	}
	return sum
}

// matters reports whether the share of lost records deserves a notice: more than 1 %, or more than
// 0.5 % if there is a notice already. A left join is meant for records without a partner. So it
// gets a notice only if hardly any record finds one.
func (c lossCount) matters(goesOn, hasNotice bool) bool {
	switch {
	case goesOn:
		return c.lost >= 100 && c.lost*100 >= c.taken*99
	case hasNotice:
		return c.lost*200 > c.taken
	}
	return c.lost >= 10 && c.lost*100 > c.taken
}

// lossReasons has the reasons for which records are lost, with the cause and the remedy. The other
// reasons are no losses: duplicates, records that no branch takes, and outdated answers in a join.
var lossReasons = map[processor.Reason]struct{ cause, remedy string }{
	processor.Late: {"came when their time was over",
		"check whether event times are right; give the operator a longer Grace, or a Deduplicate a longer horizon; " +
			"raise Config.MaxIdle if a partition gets old records after a pause"},
	processor.Expired: {"are older than what the store keeps",
		"check whether event times are right; give the windows a longer Grace, or the table a longer history or TTL"},
	processor.Ahead: {"have event times further in the future than Config.MaxAhead allows",
		"put the clocks of the producers right, or raise Config.MaxAhead"},
	processor.NullKey: {"have no key",
		"give them a key with SelectKey, or leave them out with FilterRecord"},
	processor.NullValue: {"have a null value",
		"read the topic as a Table if a null deletes, or give it a serde that has a value for null"},
	processor.NoTime: {"have no event time, or one before 1970",
		"take the time from the record with Topic.TimedBy, or read the topic with FillTime"},
	processor.NoRow: {"found no row of their key in the table",
		"compare the keys of both sides; if the table was filled after these records, read its topic with LoadFirst " +
			"and reset, or with TimedBy if its rows say since when they hold; " +
			"if rows are younger than their records, use JoinTableWithin or let it wait " +
			"longer; raise Config.MaxIdle if rows come later than the records that need them; " +
			"use a left join and Filter if rows may be missing"},
	processor.RowNewer: {"are older than the first row of their key in the table",
		"write rows with the time from which they hold; use a left join and Filter if rows may be missing"},
	processor.Closed: {"found no partner within the time of the join",
		"compare the keys of both sides; give the join more time with Before, After or Grace; " +
			"use an outer join if partners may be missing"},
	processor.Overflow: {"gave way, as partial matches, to newer ones of their key",
		"raise MaxPartial of the pattern, or shorten the time within which it must match"},
	processor.Skipped: {"failed, and the policy is Skip or DeadLetter",
		"the log has an error of each task and operator, on lines with \"records skipped\""},
}

// These describe records for which input.LooksLikeSeconds. No delay or grace period helps them.
const (
	SecondsProblem = "some are dated January 1970, as if seconds were taken for milliseconds"
	SecondsRemedy  = "use time.Unix in TimedBy if all producers write seconds; otherwise correct the one that does"
)

// IsLoss reports whether results lack the records that are dropped for a reason.
func IsLoss(reason string) bool {
	_, ok := lossReasons[processor.Reason(reason)]
	return ok
}

// lossNotice returns the notice for an operator. It has no problem if the loss does not matter.
func lossNotice(k lossKey, c lossCount, hasNotice bool) notice.Notice {
	reason := processor.Reason(k.reason)
	n := notice.Notice{Kind: notice.Dropped, Subject: OperatorName(k.node) + ", reason " + k.reason,
		Node: k.node.Name, Store: k.node.WrittenStore}
	if reason == processor.Skipped {
		n.Kind = notice.Skipped
	}
	isEstimated := reason == processor.NoTime && k.goesOn
	if isEstimated {
		n.Subject = OperatorName(k.node) + ", estimated times"
	}
	why, isLoss := lossReasons[reason]
	isUnexpected := c.lost > 0 && k.node.IsUnexpected(k.reason)
	deservesNotice := isUnexpected || c.matters(k.goesOn, hasNotice)
	if !isLoss || !deservesNotice {
		return n
	}
	c.taken = max(c.taken, c.lost) // a timer can fail more often than records come
	n.Problem = fmt.Sprintf("%s of the last %d records %s", percent(c.lost, c.taken), c.taken, why.cause)
	n.Remedy, n.MayBeMeant = why.remedy, k.mayBeMeant()
	switch {
	case isEstimated:
		n.MayBeMeant = false
		n.Problem = c.records() + " had no event time and got an estimate, which may choose a wrong window or row"
		n.Remedy = "correct the producer, or the function of TimedBy; if such records are meant, read the topic with FillTime"
	case isUnexpected:
		n.Problem, n.Remedy = describeUntimely(reason, c)
		n.Remedy += "; to accept up to 1 % of such records, give the operator an OnDrop"
	case k.node.ExpectsNoDrops && graph.IsForTime(k.reason):
		n.Problem, n.Remedy = describeUntimely(reason, c)
		n.Remedy += "; its OnDrop applies, but accepts only up to 1 % without a notice"
	case reason == processor.Late && !c.hasMaxAhead:
		n.Remedy += "; set Config.MaxAhead if some records have times in the future"
	case reason == processor.Late:
		n.Remedy += "; if a backlog has records with wrong dates, build the topology with topology.NewStrict, " +
			"which drops those"
	}
	if c.wasInSeconds && (reason == processor.Late || reason == processor.Expired) {
		n.Problem, n.Remedy = n.Problem+"; "+SecondsProblem, SecondsRemedy
	}
	if p, _ := k.node.DropPolicy(k.reason); p.Kind == graph.Keep && !k.goesOn {
		n.Remedy += "; `dlq list` shows the records"
		if n.MayBeMeant {
			n.Remedy += "; if the join is a filter, OnDrop(Skip) with this reason ends keeping them"
		}
	}
	if reason == processor.Late && c.behind > 0 && !c.wasInSeconds {
		n.Problem += fmt.Sprintf(", up to %v after the newest", c.behind)
	}
	if reason == processor.Late && c.wasNudged {
		n.Remedy += "; a clock of its task stood still and was nudged, which can close a window before rare records " +
			"come: raise Config.MaxIdle above the pauses between them, and Config.CloseIdle if it is set"
	}
	if reason == processor.Late && c.endedAt > 0 {
		n.Problem += "; run --until-end has advanced event time to " +
			time.UnixMilli(c.endedAt).UTC().Format(time.RFC3339Nano)
		n.Remedy = "to count records from before that time, reset the application or restore an earlier savepoint"
	}
	return n
}

// records names the lost records as the subject of a sentence.
func (c lossCount) records() string {
	records := fmt.Sprintf("%d of the last %d records", c.lost, c.taken)
	if c.input != nil {
		records += ", from " + strings.Join(c.input.Origins(), " or ") + ","
	}
	return records
}

// describeUntimely describes the records that a topology of NewStrict has lost for their times.
func describeUntimely(reason processor.Reason, c lossCount) (problem, remedy string) {
	records := c.records()
	switch reason {
	case processor.Ahead:
		return records + " had an event time more than MaxAhead past the wall clock or their Kafka timestamp",
			"correct the producer's clock, or this machine's if all records are ahead; if the event times are right and " +
				"the timestamps are early, stamp records when they are sent, or raise Config.MaxAhead"
	case processor.NoTime:
		return records + " had no event time", "correct the producer, or the function of TimedBy"
	case processor.Expired:
		return records + " came when the store no longer had their time", lossReasons[reason].remedy
	}
	return records + " " + lossReasons[reason].cause,
		"if a producer is that slow, raise the argument of NewStrict; if only some devices are, give the operator a " +
			"longer Grace, or a Deduplicate a longer horizon"
}

// updateNudgeNotice returns the notice for the first records that a nudge has made late, or its
// end, if that has changed. A nudge hits rare records, which may never be enough for lossNotice.
func (w *lossWindow) updateNudgeNotice(k lossKey, c lossCount) []notice.Notice {
	isDue := processor.Reason(k.reason) == processor.Late && c.followsNudge && !c.matters(k.goesOn, w.hasNotice)
	if k.node.ExpectsNoDrops || k.mayBeMeant() { // lossNotice has the first record, or an OnDrop accepts it
		isDue = false
	}
	if isDue == w.hasNudgeNotice {
		return nil
	}
	w.hasNudgeNotice = isDue
	n := notice.Notice{Kind: notice.LateAfterNudge, Subject: "late records of " + OperatorName(k.node),
		Node: k.node.Name, Store: k.node.WrittenStore}
	if isDue {
		n.Problem = "a record was dropped as late, after a clock of its task had stood still and was nudged past it"
		n.Remedy = "give the operator a longer Grace, or raise Config.MaxIdle above the pauses between its records, " +
			"and Config.CloseIdle if it is set"
	}
	return []notice.Notice{n}
}

// OperatorName returns the names by which users know a node: its own, and that of its store. It
// adds the place of the declaration, because generated names say little.
func OperatorName(n *graph.Node) string {
	at := filepath.Base(n.Place)
	if n.WrittenStore != "" && n.WrittenStore != n.Name {
		at = fmt.Sprintf("store %s, %s", n.WrittenStore, at)
	}
	return fmt.Sprintf("operator %s (%s)", n.Label(), at)
}

// percent formats a share. It never rounds a part to 0 % or 100 %.
func percent(part, all int64) string {
	p := 100 * float64(part) / float64(all)
	if p < 10 || p > 99 && part < all {
		return fmt.Sprintf("%.1f %%", min(p, 99.9))
	}
	return fmt.Sprintf("%.0f %%", p)
}

// Add takes the losses of a task since it was opened. It returns the notices that have changed. A
// notice without a problem ends the one before.
func (l *Losses) Add(task string, losses []drops.Loss) (changed []notice.Notice) {
	before := l.tasks[task]
	if before == nil {
		before = make(map[lossKey]lossCount, len(losses))
		l.tasks[task] = before
	}
	now := time.Now()
	for _, loss := range losses {
		k := lossKey{loss.Node, loss.Reason, loss.Forwarded}
		c := lossCount{
			taken: loss.RecordsIn - before[k].taken, lost: loss.Lost - before[k].lost,
			behind: time.Duration(loss.MaxLateness) * time.Millisecond, wasNudged: loss.WasNudged, endedAt: loss.EndedAt,
			followsNudge: loss.FollowsNudge, input: loss.Input, hasMaxAhead: loss.HasMaxAhead, wasInSeconds: loss.WasInSeconds,
		}
		before[k] = lossCount{taken: loss.RecordsIn, lost: loss.Lost}
		w := l.windows[k]
		if w == nil {
			w = &lossWindow{start: now}
			l.windows[k] = w
		}
		sum := w.add(c, now)
		changed = append(changed, w.updateNudgeNotice(k, sum)...)
		if sum.lost == 0 && !w.hasNotice {
			continue
		}
		n := lossNotice(k, sum, w.hasNotice)
		if w.hasNotice || n.Problem != "" {
			changed = append(changed, n)
		}
		w.hasNotice = n.Problem != ""
	}
	return changed
}

// Close forgets a task that was closed. It returns the ends of notices for operators that no other
// task of the instance has.
func (l *Losses) Close(task string) (changed []notice.Notice) {
	closed := l.tasks[task]
	delete(l.tasks, task)
	for k := range closed {
		isUsed := false
		for _, other := range l.tasks {
			_, has := other[k]
			isUsed = isUsed || has
		}
		if w := l.windows[k]; !isUsed && w != nil {
			if w.hasNotice {
				changed = append(changed, lossNotice(k, lossCount{}, false))
			}
			changed = append(changed, w.updateNudgeNotice(k, lossCount{})...)
			delete(l.windows, k)
		}
	}
	return changed
}
