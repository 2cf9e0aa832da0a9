package exactlyonce

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// request is the step of a commit cycle in which an error occurred. Most steps are requests to the
// cluster.
type request uint8

const (
	reqNone            request = iota
	reqBegin                   // begins a transaction in the client; sends nothing
	reqAddPartitions           // AddPartitionsToTxn, sent before the first record
	reqProduce                 // producing records, including the flush
	reqStage                   // Participant.Stage
	reqAddOffsets              // AddOffsetsToTxn, only if transaction.version is below 2
	reqTxnOffsetCommit         // commits offsets in the transaction
	reqOffsetCommit            // commits offsets without a transaction: at-least-once, or if nothing was produced
	reqEndCommit               // EndTxn with commit
	reqEndAbort                // EndTxn with abort
	reqInitProducerID          // opens a new client with the same transactional id
	reqOffsetFetch             // reads the stable offsets, after an unknown outcome or before a task opens
	reqFence                   // InitProducerID for the transactional id of another worker, to end its transaction
)

var requestNames = [...]string{"", "begin", "AddPartitionsToTxn", "Produce", "stage", "AddOffsetsToTxn",
	"TxnOffsetCommit", "OffsetCommit", "EndTxn commit", "EndTxn abort", "InitProducerID", "OffsetFetch", "fence"}

func (r request) String() string { return requestNames[r] }

// reaction is what the driver does about an error.
type reaction uint8

const (
	// retry sends the same request again after a short pause. row.then says what follows after the
	// transaction timeout.
	retry reaction = iota + 1
	// awaitGeneration waits until the client knows a new generation, and then sends the offsets
	// again in the same transaction. If none comes within Config.GenerationWait, refuse follows.
	awaitGeneration
	// skip ignores the error.
	skip
	// abort aborts the transaction. The worker returns to the last commit and processes the records
	// again.
	abort
	// reopen is abort with a new client, because the old one can no longer be used. The new client
	// has the same transactional id, so the broker aborts the open transaction.
	reopen
	// findOutcome is for a transaction that may or may not be committed. A new client ends the
	// transaction, and the stable offsets then show the outcome.
	findOutcome
	// refuse aborts the transaction, because the group does not accept the member. The driver stops
	// until the group has sent a new assignment.
	refuse
	// reject aborts the transaction, because a record is invalid and would fail again. The worker
	// decides what to do with the record.
	reject
	// fail aborts the transaction, and the process stops with the error. Only a change from outside
	// can help, such as a permission that is granted.
	fail
	// abandon stops without knowing the outcome, because the caller's context has ended. The tasks
	// must be opened again from the changelog.
	abandon
)

var reactionNames = [...]string{"", "retry", "await generation", "skip", "abort", "reopen", "find outcome", "refuse",
	"reject", "fail", "abandon"}

func (r reaction) String() string { return reactionNames[r] }

// row says what to do about one error of a request.
type row struct {
	err error // a *kerr.Error, or one of the errors below
	do  reaction
	// then replaces do once a retry has lasted too long. If it is retry too, there is no limit.
	then   reaction
	fenced bool   // another producer may have initialised the transactional id
	why    string // the reason, in words
}

// Errors that stand for all errors of a kind. Their rows apply to the errors of that kind that have
// no row above. So put a new row above these rows.
var (
	errNoAnswer       = errors.New("no answer")
	errOtherRetriable = errors.New("any other retriable code")
	errOtherCode      = errors.New("any other code")
	errOther          = errors.New("any other error")
)

// producerErrors are the errors that every request of an open transaction may return.
var producerErrors = []row{
	{err: kerr.InvalidProducerEpoch, do: reopen, fenced: true, why: "the transaction has timed out, or was fenced"},
	{err: kerr.ProducerFenced, do: reopen, fenced: true, why: "another producer has initialised the id"},
	{err: kerr.InvalidTxnState, do: reopen, why: "the broker has ended the transaction"},
	{err: kerr.InvalidProducerIDMapping, do: reopen, why: "the broker has forgotten the transactional id"},
	{err: kerr.TransactionAbortable, do: abort, why: "the broker asks for an abort"},
	{err: kerr.TransactionalIDAuthorizationFailed, do: fail, why: "no right to the transactional id"},
}

// groupErrors are the errors of the group coordinator for offsets, with or without a transaction.
var groupErrors = []row{
	{err: kerr.IllegalGeneration, do: awaitGeneration, why: "the broker has a newer generation than the client"},
	{err: kerr.StaleMemberEpoch, do: awaitGeneration, why: "the broker has a newer member epoch than the client"},
	{err: kerr.RebalanceInProgress, do: retry, then: refuse, why: "the group is being assigned"},
	{err: kerr.UnknownMemberID, do: refuse, why: "the group has removed the member"},
	{err: kerr.FencedMemberEpoch, do: refuse, why: "the group has removed the member"},
	{err: kerr.GroupIDNotFound, do: refuse, why: "the group was deleted, with its members"},
	{err: kerr.FencedInstanceID, do: refuse, why: "the group has another member with the group.instance.id"},
	{err: kerr.OffsetMetadataTooLarge, do: fail, why: "the metadata is over the broker's offset.metadata.max.bytes"},
	{err: kerr.InvalidCommitOffsetSize, do: fail, why: "the request is too large for a batch of the offsets topic"},
	{err: kerr.GroupAuthorizationFailed, do: fail, why: "no right to the group"},
	{err: kerr.TopicAuthorizationFailed, do: fail, why: "no right to read the input topic"},
	{err: kerr.UnknownTopicOrPartition, do: retry, then: fail, why: "the input topic does not exist"},
	{err: kerr.UnknownTopicID, do: retry, then: fail, why: "the input topic was deleted, or created again"},
}

// table says what to do about each error of a request. The first row that matches applies. The
// method failed of machine makes three exceptions:
//
//   - for a request that may still reach the broker after an abort
//   - for a transactional id that another process uses too
//   - for reqBegin and reqAddPartitions, where every reaction except retry and skip becomes an
//     abort with a new client
var table = [...][]row{
	reqBegin: {
		{err: errOther, do: reopen, why: "the client's producer id has failed before"},
	},

	reqAddPartitions: {
		{err: kerr.ConcurrentTransactions, do: retry, then: skip, why: "markers of the last transaction are missing"},
		{err: kerr.InvalidProducerEpoch, do: reopen, fenced: true, why: "the transaction has timed out, or was fenced"},
		{err: kerr.ProducerFenced, do: reopen, fenced: true, why: "another producer has initialised the id"},
		{err: kerr.InvalidProducerIDMapping, do: reopen, why: "the broker has forgotten the transactional id"},
		{err: errStopped, do: skip, why: "the next commit or abort notices that the context has ended"},
		{err: errOther, do: skip, why: "the request only saves time; if something is wrong, Produce fails too"},
	},

	reqProduce: slices.Concat(producerErrors, []row{
		{err: kerr.MessageTooLarge, do: reject, why: "larger than max.message.bytes or than the client's batch"},
		{err: kerr.RecordListTooLarge, do: reject, why: "larger than a segment of the topic"},
		{err: kerr.InvalidRecord, do: reject, why: "invalid for the broker, such as a null key in a compacted topic"},
		{err: kerr.InvalidTimestamp, do: reject, why: "outside of the topic's message.timestamp limits"},
		{err: kerr.PolicyViolation, do: reject, why: "a policy of the cluster refuses the record"},
		{err: kerr.InvalidTopicException, do: reject, why: "no valid topic name"},
		{err: kerr.UnknownTopicOrPartition, do: reject, why: "the topic does not exist, after the client's retries"},
		{err: kerr.UnknownTopicID, do: reject, why: "the topic was deleted, or created again"},
		{err: kerr.TopicAuthorizationFailed, do: reject, why: "no right to write to the topic"},
		{err: kerr.UnsupportedForMessageFormat, do: reject, why: "the topic's message format is too old"},
		{err: kerr.UnsupportedCompressionType, do: reject, why: "the broker does not take the batch's codec"},
		{err: kerr.ClusterAuthorizationFailed, do: fail, why: "no right to produce idempotently"},
		{err: kerr.UnknownProducerID, do: reopen, why: "the log does not know the producer"},
		{err: kerr.OutOfOrderSequenceNumber, do: reopen, why: "the broker lacks records that it has acknowledged"},
		{err: kerr.ConcurrentTransactions, do: reopen, why: "the client has given up its retries"},
		{err: errFlushTimeout, do: reopen, why: "the client may be stuck"},
		{err: errStopped, do: abort, why: "EndTxn was not sent, so nothing is committed"},
		{err: errNoAnswer, do: abort, why: "EndTxn was not sent, so nothing is committed"},
		{err: errOtherRetriable, do: abort, why: "the client has given up its retries"},
		{err: errOtherCode, do: reopen, why: "the producer's state is in doubt"},
	}),

	reqStage: {
		{err: errStopped, do: abort, why: "EndTxn was not sent, so nothing is committed"},
		{err: errOther, do: abort, why: "nothing is committed; the worker decides how often to try again"},
	},

	reqAddOffsets: slices.Concat(producerErrors, []row{
		{err: kerr.ConcurrentTransactions, do: retry, then: abort, why: "markers of the last transaction are missing"},
		{err: kerr.GroupAuthorizationFailed, do: fail, why: "no right to the group"},
		{err: errStopped, do: abort, why: "EndTxn was not sent, so nothing is committed"},
		{err: errNoAnswer, do: abort, why: "EndTxn was not sent, so nothing is committed"},
		{err: errOtherRetriable, do: retry, then: abort, why: "the coordinator is loading or moving"},
		{err: errOtherCode, do: reopen, why: "the producer's state is in doubt"},
	}),

	reqTxnOffsetCommit: slices.Concat(producerErrors, groupErrors, []row{
		{err: kerr.ConcurrentTransactions, do: retry, then: abort, why: "markers of the last transaction are missing"},
		{err: errProducerChanged, do: reopen, why: "the first part of the transaction is already aborted"},
		{err: errStopped, do: abort, why: "EndTxn was not sent, so nothing is committed"},
		{err: errNoAnswer, do: abort, why: "EndTxn was not sent, so nothing is committed"},
		{err: errOtherRetriable, do: retry, then: abort, why: "the coordinator is loading or moving"},
		{err: errOtherCode, do: reopen, why: "the producer's state is in doubt"},
	}),

	reqOffsetCommit: slices.Concat(groupErrors, []row{
		// With the next four errors, the offsets may be committed nevertheless. At-least-once, an abort
		// would go back to the state before them. If the process died then, the next owner would go on
		// from the new offsets with the old state, and records would be lost.
		{err: errStopped, do: abandon, why: "without an answer the outcome stays unknown"},
		{err: errNoAnswer, do: retry, then: retry, why: "sending the same offsets twice does no harm"},
		{err: errOtherRetriable, do: retry, then: retry, why: "the coordinator is loading or moving"},
		{err: kerr.UnknownServerError, do: retry, then: retry, why: "the broker does not give a reason"},
		{err: errOtherCode, do: fail, why: "not known to pass by waiting"},
	}),

	reqEndCommit: {
		{err: kerr.OperationNotAttempted, do: reopen, why: "the producer id has failed; EndTxn was not sent"},
		// With the next three codes, the transaction ended before EndTxn arrived. Or the client sent
		// EndTxn twice, and the first request has committed.
		{err: kerr.ProducerFenced, do: findOutcome, fenced: true, why: "another producer has initialised the id"},
		{err: kerr.InvalidProducerEpoch, do: findOutcome, fenced: true, why: "timed out, fenced, or committed"},
		{err: kerr.InvalidTxnState, do: findOutcome, why: "the broker has ended the transaction"},
		{err: errOther, do: findOutcome, why: "the broker may have committed, although EndTxn failed"},
	},

	reqEndAbort: {
		{err: kerr.ProducerFenced, do: reopen, fenced: true, why: "another producer has initialised the id"},
		{err: kerr.InvalidProducerEpoch, do: reopen, fenced: true, why: "the transaction has timed out, or was fenced"},
		{err: errOther, do: reopen, why: "a new client with the same id aborts the transaction"},
	},

	reqInitProducerID: {
		{err: kerr.ConcurrentTransactions, do: retry, then: retry, why: "the broker still ends the last transaction"},
		{err: kerr.ProducerFenced, do: retry, then: retry, why: "another producer initialises the id now"},
		{err: kerr.InvalidProducerEpoch, do: retry, then: retry, why: "another producer initialises the id now"},
		{err: errOptions, do: fail, why: "the options given for the client contradict each other"},
		{err: errStopped, do: abandon, why: "the transaction ends by its timeout, or at the next start"},
		{err: errNoAnswer, do: retry, then: retry, why: "the coordinator does not answer"},
		{err: errOtherRetriable, do: retry, then: retry, why: "the coordinator is loading or moving"},
		{err: kerr.InvalidTransactionTimeout, do: fail, why: "Timeout is over the broker's transaction.max.timeout.ms"},
		{err: kerr.TransactionalIDAuthorizationFailed, do: fail, why: "no right to the transactional id"},
		{err: kerr.ClusterAuthorizationFailed, do: fail, why: "no right to produce idempotently"},
		{err: kerr.UnknownServerError, do: retry, then: fail, why: "the broker does not give a reason"},
		// A refused login fails records within milliseconds, which leads here. Without the next three
		// rows, a short refusal would end the process: TestLoginThatIsRefusedForAMomentIsSurvived.
		{err: kerr.SaslAuthenticationFailed, do: retry, then: fail, why: "the broker refuses the login"},
		{err: kerr.UnsupportedSaslMechanism, do: retry, then: fail, why: "the broker refuses the login"},
		{err: kerr.IllegalSaslState, do: retry, then: fail, why: "the broker refuses the login"},
		{err: errOtherCode, do: fail, why: "not known to pass by waiting"},
	},

	reqOffsetFetch: {
		{err: kerr.UnstableOffsetCommit, do: retry, then: retry, why: "a transaction holds the offset"},
		{err: kerr.UnknownTopicOrPartition, do: retry, then: fail, why: "the input topic does not exist"},
		{err: kerr.UnknownTopicID, do: retry, then: fail, why: "the input topic was deleted, or created again"},
		{err: kerr.GroupIDNotFound, do: skip, why: "the group does not exist, so nothing is committed"},
		{err: errStopped, do: abandon, why: "without an answer the outcome stays unknown"},
		{err: errNoAnswer, do: retry, then: retry, why: "without an answer the outcome stays unknown"},
		{err: errOtherRetriable, do: retry, then: retry, why: "the coordinator is loading or moving"},
		{err: kerr.GroupAuthorizationFailed, do: fail, why: "no right to the group"},
		{err: kerr.TopicAuthorizationFailed, do: fail, why: "no right to read the input topic"},
		{err: kerr.UnknownServerError, do: retry, then: fail, why: "the broker does not give a reason"},
		{err: errOtherCode, do: fail, why: "not known to pass by waiting"},
	},

	reqFence: {
		{err: kerr.ConcurrentTransactions, do: retry, then: fail, why: "the broker still aborts the transaction"},
		{err: kerr.InvalidProducerEpoch, do: skip, why: "somebody else has fenced the id"},
		{err: kerr.ProducerFenced, do: skip, why: "somebody else has fenced the id"},
		{err: errStopped, do: abandon, why: "the caller has stopped"},
		{err: errNoAnswer, do: retry, then: fail, why: "the coordinator does not answer"},
		{err: errOtherRetriable, do: retry, then: fail, why: "the coordinator is loading or moving"},
		{err: errOtherCode, do: fail, why: "the right to the transactional id may be missing"},
	},
}

// classify returns the row for an error of a request.
func classify(req request, err error) row {
	code, isCode := errors.AsType[*kerr.Error](err)
	isStopped := errors.Is(err, errStopped)
	for _, row := range table[req] {
		var matches bool
		switch row.err {
		case errStopped:
			matches = isStopped
		case errNoAnswer:
			matches = !isCode
		case errOtherRetriable:
			matches = isCode && code.Retriable
		case errOtherCode:
			matches = isCode
		case errOther:
			matches = true
		case errProducerChanged, errOptions, errFlushTimeout:
			matches = errors.Is(err, row.err)
		default:
			matches = isCode && !isStopped && row.err == error(code)
		}
		if matches {
			return row
		}
	}
	return row{err: err, do: fail, why: "not in the table"}
}
