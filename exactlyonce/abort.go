package exactlyonce

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Pauses before an action is repeated.
const (
	partitionsPause = 5 * time.Millisecond
	offsetsPause    = 10 * time.Millisecond
	comparePause    = 20 * time.Millisecond
	reopenPause     = 200 * time.Millisecond
)

// The new owner of several tasks may fence the previous owner once for each task. So two fencings
// in a short time are normal. After fenceLimit fencings within fenceWindow, under the same
// membership, another running process must have the same transactional id.
const (
	fenceLimit  = 3
	fenceWindow = time.Minute
)

// failed looks the error up in the table and does what the row says.
func (m *machine) failed(ev event) action {
	row, err := classify(ev.request, ev.err), ev.err
	if row.do == retry && m.retries.exceed(m.timeout, row.then, ev.now) {
		row.do = row.then
	}
	if row.do == fail {
		err = fmt.Errorf("%w (%s)", err, row.why)
	}
	isShared := false
	switch {
	case m.isTimedOut(row, ev.now):
		m.out.TimedOut = true
	case row.fenced && m.isFencedTooOften(ev.now):
		isShared, err = true, fmt.Errorf("%w: %w", ErrSharedID, err)
	}
	switch {
	case ev.request == reqBegin || ev.request == reqAddPartitions:
		return m.beginFailed(row.do, err)
	case isShared:
		// Do not open a new client: it would fence the other process. This process stops, so the
		// outcome of its transaction does not matter.
		m.out.Kind, m.out.Err = Fatal, err
		return m.do(actRollback)
	case row.do == abort && m.mayArriveLate(row):
		row.do = reopen
	}
	return m.react(row.do, err)
}

// retries has the times since when requests have failed. They limit how long a request is repeated.
//
// Suppose the coordinator is down for a minute. Its first answer is UNKNOWN_TOPIC_OR_PARTITION,
// because it has not loaded its metadata yet. This error ends the process if it lasts. With one
// limit for all errors, this first answer would end the process. So errors that can end the process
// have a time of their own.
type retries struct {
	since      time.Time // the first failure of the current request
	fatalSince time.Time // the first of the latest failures in a row whose row.then is fail
}

// exceed adds a failure, and reports whether the request has failed for the whole limit. then is
// the reaction after the limit; retry means that there is no limit.
func (r *retries) exceed(limit time.Duration, then reaction, now time.Time) bool {
	if r.since.IsZero() {
		r.since = now
	}
	if then != fail {
		r.fatalSince = time.Time{}
		return then != retry && now.Sub(r.since) >= limit
	}
	if r.fatalSince.IsZero() {
		r.fatalSince = now
	}
	return now.Sub(r.fatalSince) >= limit
}

// isTimedOut reports whether the broker has probably ended the transaction because it was open for
// too long. Such an error looks like a fencing, but nobody else uses the transactional id.
func (m *machine) isTimedOut(row row, now time.Time) bool {
	_, isCode := row.err.(*kerr.Error)
	return isCode && (row.do == reopen || row.do == findOutcome) &&
		m.guarantee == ExactlyOnce && m.txn.state != txnNone && now.Sub(m.txn.began) >= m.timeout
}

// isFencedTooOften counts a fencing, at most one for each transaction. It reports whether the limit
// is reached.
func (m *machine) isFencedTooOften(now time.Time) bool {
	if m.txn.isFenced {
		return false
	}
	m.txn.isFenced = true
	recent := m.fencings[:0]
	for _, t := range m.fencings {
		if now.Sub(t) < fenceWindow {
			recent = append(recent, t)
		}
	}
	m.fencings = append(recent, now)
	return len(m.fencings) >= fenceLimit
}

// mayArriveLate reports whether the failed request may reach the broker later, and then become part
// of the next transaction. This is possible below transaction.version 2, because an abort does not
// change the epoch there. A new client gets a new epoch, so the broker refuses the late request.
func (m *machine) mayArriveLate(row row) bool {
	return (row.err == errNoAnswer || row.err == errStopped) &&
		m.guarantee == ExactlyOnce && !m.hasVersion2 && m.txn.state != txnNone
}

// beginFailed deals with an error at the beginning of a transaction. Callers of Produce need not
// check for the error: the next commit reports it.
func (m *machine) beginFailed(do reaction, err error) action {
	if do == retry {
		return action{kind: actAddPartitions, wait: partitionsPause}
	}
	m.txn.state, m.retries.since = txnOpen, time.Time{}
	if do != skip {
		m.txn.failure = err
	}
	return action{}
}

// react does what a row of the table says about an error of the current action.
func (m *machine) react(do reaction, err error) action {
	if do == retry {
		return m.repeat()
	}
	// If the cycle is already being aborted, its outcome keeps the first reason.
	kind, cause := Aborted, err
	switch m.current {
	case actOpen: // there is no participant yet, so nothing has to be rolled back
		m.status, m.out = closed, Outcome{Kind: Fatal, Err: err}
		return m.do(actReturn)
	case actEndAbort, actDropRecords, actReopen, actFetchOffsets:
		kind, cause = m.out.Kind, m.out.Err
	}
	switch do {
	case awaitGeneration:
		m.out.Err = err
		return m.do(actAwaitGeneration)
	case reopen:
		m.needsClient = true
		return m.abort(kind, cause)
	case findOutcome:
		m.isUnknown, m.needsClient = true, true
		return m.abort(Aborted, err)
	case refuse:
		return m.refuse(err)
	case reject:
		// The client may have made a batch larger than its topic accepts now. It never asks for the
		// limit of a topic again, and a new client does.
		m.needsClient = m.needsClient || IsTooLarge(err)
		return m.abort(Rejected, err)
	case fail:
		if m.current == actReopen || m.current == actFetchOffsets {
			m.out.Kind, m.out.Err = Fatal, errors.Join(err, cause)
			return m.do(actRollback)
		}
		return m.abort(Fatal, err)
	case abandon:
		m.out.Kind, m.out.Err = Abandoned, errors.Join(err, cause)
		return m.do(actRollback)
	}
	return m.abort(kind, cause)
}

// repeat repeats the current action after a pause.
func (m *machine) repeat() action {
	pause := offsetsPause
	switch m.current {
	case actOpen, actReopen:
		pause = reopenPause
	case actFetchOffsets:
		pause = comparePause
	}
	return action{kind: m.current, wait: pause}
}

// refuse aborts because the group does not accept the member. cause may be nil.
func (m *machine) refuse(cause error) action {
	err := ErrRefused
	if cause != nil {
		err = fmt.Errorf("%w: %w", ErrRefused, cause)
	}
	keepsTasks := m.current == actAwaitGeneration || errors.Is(cause, kerr.RebalanceInProgress)
	if m.guarantee == AtLeastOnce && m.txn.state != txnNone && keepsTasks {
		// The refused request may be the repetition of one whose answer was lost. Tasks that stay must
		// not go back behind their committed offsets: they would write older state to the changelog.
		m.out.Kind, m.out.Err, m.retries = Refused, err, retries{}
		return m.do(actFetchOffsets)
	}
	return m.abort(Refused, err)
}

// abort ends the transaction of a cycle that will not commit. It opens a new client only if the
// present one cannot abort.
func (m *machine) abort(kind Kind, err error) action {
	m.out.Kind, m.out.Err = kind, err
	if m.txn.hasPartitions && m.txn.acked == 0 {
		// No record is acknowledged, so the client may not send EndTxn. The transaction that
		// AddPartitionsToTxn has opened at the broker would then stay open. A new client ends it.
		m.needsClient = true
	}
	switch {
	case m.needsClient && kind == Fatal:
		// The process stops. The next process with this transactional id aborts the transaction.
		return m.do(actRollback)
	case m.needsClient:
		m.retries.since = time.Time{}
		return m.do(actReopen)
	case m.txn.state == txnNone:
		return m.do(actRollback)
	case m.guarantee == AtLeastOnce:
		return m.do(actDropRecords)
	}
	return m.do(actEndAbort)
}

// aborted ends a cycle after the participant has rolled back.
func (m *machine) aborted() action {
	m.txn = transaction{}
	switch m.out.Kind {
	case Refused:
		m.status = refused
	case Fatal, Abandoned:
		m.status = closed
	default:
		m.replays++
		m.out.Replays = m.replays
	}
	return m.do(actReturn)
}
