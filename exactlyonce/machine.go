package exactlyonce

import (
	"errors"
	"time"
)

// machine decides what the driver does next. It has no goroutine, socket or clock, so tests can
// lead it through every case.
//
// The driver passes an event to step, performs the action that step returns, and reports the result
// as the next event. This ends with actNone or actReturn. For example, these are the steps of a
// commit whose TxnOffsetCommit gets no answer, with transaction.version 2:
//
//	event                    action
//	evCommit                 actCheckMember
//	evMember                 actStage
//	evDone                   actFlush
//	evDone                   actTxnOffsetCommit
//	evFailed, no answer      actEndAbort
//	evDone                   actRollback
//	evDone                   actReturn, with the outcome Aborted
//
// Below transaction.version 2, AddOffsetsToTxn comes before TxnOffsetCommit, and actReopen takes
// the place of actEndAbort: see mayArriveLate.
//
// These are all ways from a failed action to the end of the cycle:
//
//	EndTxn abort -> rollback                   most errors
//	new client -> rollback                     the old client cannot end the transaction
//	new client -> OffsetFetch -> committed     EndTxn had no answer, and the broker has committed
//	new client -> OffsetFetch -> rollback      EndTxn had no answer, and the broker has aborted
//
// The functions in this file lead to a commit. Those in abort.go deal with errors, as table.go says
// for every error of every request. perform.go, requests.go and end.go perform the actions. Each
// file in testdata is a scenario: a list of events, with the actions that must follow.
type machine struct {
	guarantee Guarantee
	timeout   time.Duration // transaction timeout
	// hasVersion2 means transaction.version 2 or above. Then the broker adds partitions and offsets
	// to a transaction by itself, and every transaction has an epoch of its own.
	hasVersion2 bool

	status  status
	current actionKind // of the cycle: the action whose result comes next
	txn     transaction

	isUnknown   bool // EndTxn of this cycle has failed, so the transaction may be committed
	needsClient bool // the client cannot end this transaction, so the cycle opens a new one
	retries     retries

	identity Identity
	fencings []time.Time // recent fencings under this identity

	out     Outcome
	replays int // number of cycles in a row that did not commit
}

// status says whether the machine accepts commits.
type status uint8

const (
	ready   status = iota
	refused        // not before the group has sent a new assignment
	closed         // never again
)

// transaction is the open transaction. At-least-once, it stands for the records since the last
// commit.
//
// Any record may begin a transaction, also one that is produced while the participant stages its
// changes. So the steps of a beginning do not change machine.current.
type transaction struct {
	state   txnState
	began   time.Time
	failure error // why it could not begin; the client cannot be used any more
	acked   int64 // number of acknowledged records
	// hasPartitions means that AddPartitionsToTxn was sent. Then the broker may have an open
	// transaction although the client has produced nothing.
	hasPartitions bool
	isFenced      bool // a fencing of this transaction is counted in machine.fencings
}

type txnState uint8

const (
	txnNone txnState = iota
	txnBeginning
	txnAddingPartitions
	txnOpen // records may be produced
)

// do returns an action of the cycle, and expects its result next.
func (m *machine) do(kind actionKind) action {
	m.current = kind
	return action{kind: kind}
}

// step processes one event and returns the next action.
func (m *machine) step(ev event) action {
	m.txn.acked = max(m.txn.acked, ev.acked)
	switch ev.kind {
	case evOpen:
		return m.do(actOpen)
	case evRecord:
		return m.begin(ev.now)
	case evCommit, evAbort:
		return m.start(ev)
	case evResume:
		if m.status == refused {
			m.status, m.fencings = ready, nil
		}
		return action{}
	case evFailed:
		return m.failed(ev)
	}
	if m.txn.state == txnBeginning || m.txn.state == txnAddingPartitions {
		return m.beginSucceeded()
	}
	return m.next(ev)
}

// begin begins a transaction if none is open.
func (m *machine) begin(now time.Time) action {
	if m.txn.state != txnNone || m.status != ready {
		return action{}
	}
	m.txn.began = now
	if m.guarantee == AtLeastOnce {
		m.txn.state = txnOpen
		return action{}
	}
	m.txn.state = txnBeginning
	return action{kind: actBegin}
}

// beginSucceeded is called when an action of a beginning has succeeded.
func (m *machine) beginSucceeded() action {
	m.retries.since = time.Time{}
	if m.txn.state == txnBeginning && m.hasVersion2 {
		// Set hasPartitions now: the broker may get the request even if its answer is lost.
		m.txn.state, m.txn.hasPartitions = txnAddingPartitions, true
		return action{kind: actAddPartitions}
	}
	m.txn.state = txnOpen
	return action{}
}

// start begins a cycle that commits or aborts.
func (m *machine) start(ev event) action {
	switch m.status {
	case refused:
		m.out = Outcome{Kind: Refused, Err: ErrRefused}
		return m.do(actRollback)
	case closed:
		m.out = Outcome{Kind: Fatal, Err: ErrClosed}
		return m.do(actRollback)
	}
	m.isUnknown, m.needsClient, m.retries = false, false, retries{}
	m.out = Outcome{TimedOut: m.txn.failure != nil && m.out.TimedOut}
	switch {
	case m.txn.failure != nil:
		return m.abortFailedBegin()
	case ev.kind == evAbort:
		return m.abort(Aborted, nil)
	case ev.offsets > 0:
		return m.do(actCheckMember)
	case m.txn.state != txnNone:
		return m.abort(Aborted, ErrNoOffsets)
	}
	m.out.Kind = Nothing
	return m.do(actReturn)
}

// abortFailedBegin ends a cycle whose transaction could not begin.
func (m *machine) abortFailedBegin() action {
	if errors.Is(m.txn.failure, ErrSharedID) {
		return m.abort(Fatal, m.txn.failure)
	}
	m.needsClient = true
	return m.abort(Aborted, m.txn.failure)
}

// next returns the action that follows when the current one has succeeded.
func (m *machine) next(ev event) action {
	if ev.kind == evMemberLost {
		return m.refuse(m.out.Err)
	}
	switch m.current {
	case actOpen:
		m.retries.since = time.Time{}
		return m.do(actReturn)

	case actCheckMember:
		m.setIdentity(ev.identity)
		return m.do(actStage)
	case actStage:
		switch {
		case m.txn.failure != nil: // the first staged record has begun the transaction
			return m.abortFailedBegin()
		case m.txn.state == txnNone: // nothing was produced
			return m.commitOffsets()
		}
		return m.do(actFlush)
	case actFlush:
		if m.guarantee == ExactlyOnce && !m.hasVersion2 {
			return m.do(actAddOffsets)
		}
		return m.commitOffsets()
	case actAddOffsets:
		m.retries.since = time.Time{}
		return m.commitOffsets()
	case actAwaitGeneration:
		m.setIdentity(ev.identity)
		return m.commitOffsets()
	case actTxnOffsetCommit:
		return m.do(actEndCommit)
	case actOffsetCommit, actEndCommit:
		return m.committed()
	case actCommitted:
		m.txn, m.replays, m.out.Kind = transaction{}, 0, Committed
		return m.do(actReturn)

	case actReopen:
		m.out.Reopened, m.needsClient, m.retries.since = true, false, time.Time{}
		if m.isUnknown {
			return m.do(actFetchOffsets)
		}
		return m.do(actRollback)
	case actFetchOffsets:
		if ev.kind == evNotCommitted {
			return m.do(actRollback)
		}
		return m.committed()
	case actEndAbort, actDropRecords:
		return m.do(actRollback)
	case actRollback:
		return m.aborted()
	}
	return action{}
}

// setIdentity stores the identity under which the offsets are committed.
func (m *machine) setIdentity(id Identity) {
	if m.identity != id {
		m.identity, m.fencings = id, nil
	}
}

// commitOffsets commits the offsets, in the transaction if there is one.
func (m *machine) commitOffsets() action {
	if m.guarantee == AtLeastOnce || m.txn.state == txnNone {
		return m.do(actOffsetCommit)
	}
	return m.do(actTxnOffsetCommit)
}

// committed is called when it is certain that the offsets are committed.
func (m *machine) committed() action {
	m.out.Err, m.out.TimedOut = nil, false
	return m.do(actCommitted)
}
