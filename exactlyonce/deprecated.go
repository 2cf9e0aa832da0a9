package exactlyonce

// Request is the step of a commit cycle in which an error occurred.
//
// Deprecated: The [Driver] handles the errors of all requests. Look at its [Outcome].
type Request uint8

// The requests of a commit cycle.
//
// Deprecated: See [Request].
const (
	ReqBegin           = Request(reqBegin)
	ReqRegister        = Request(reqAddPartitions)
	ReqProduce         = Request(reqProduce)
	ReqStage           = Request(reqStage)
	ReqAddOffsets      = Request(reqAddOffsets)
	ReqTxnOffsetCommit = Request(reqTxnOffsetCommit)
	ReqOffsetCommit    = Request(reqOffsetCommit)
	ReqEndCommit       = Request(reqEndCommit)
	ReqEndAbort        = Request(reqEndAbort)
	ReqInitProducerID  = Request(reqInitProducerID)
	ReqOffsetFetch     = Request(reqOffsetFetch)
	ReqFence           = Request(reqFence)
)

// String returns the name of the request.
func (r Request) String() string { return request(r).String() }

// Meaning is what the driver does about an error.
//
// Deprecated: See [Request].
type Meaning uint8

// The meanings of errors.
//
// Deprecated: See [Request].
const (
	Retry   = Meaning(retry)
	Await   = Meaning(awaitGeneration)
	Skip    = Meaning(skip)
	Replay  = Meaning(abort)
	Renew   = Meaning(reopen)
	Unknown = Meaning(findOutcome)
	Refuse  = Meaning(refuse)
	Reject  = Meaning(reject)
	Fail    = Meaning(fail)
	Abandon = Meaning(abandon)
)

// String returns the name of the meaning.
func (m Meaning) String() string {
	switch m {
	case Replay:
		return "replay"
	case Renew:
		return "renew"
	case Unknown:
		return "outcome unknown"
	}
	return reaction(m).String()
}

// Row says what the driver does about one error of a request.
//
// Deprecated: See [Request].
type Row struct {
	Request Request
	Err     error // a *kerr.Error, or a class of errors
	Meaning Meaning
	Then    Meaning // replaces Retry or Await once they have lasted too long
	Fenced  bool    // another producer may have initialised the transactional id
	Why     string
}

// Classify returns the row for an error of a request. Every error has one.
//
// Deprecated: See [Request].
func Classify(req Request, err error) Row {
	if req > ReqFence {
		return classify(reqNone, err).exported(req)
	}
	return classify(request(req), err).exported(req)
}

// Table returns the rows of all requests.
//
// Deprecated: See [Request].
func Table() []Row {
	var rows []Row
	for req := ReqBegin; req <= ReqFence; req++ {
		for _, r := range table[req] {
			rows = append(rows, r.exported(req))
		}
	}
	return rows
}

func (r row) exported(req Request) Row {
	if r.do == awaitGeneration {
		r.then = refuse
	}
	return Row{Request: req, Err: r.err, Meaning: Meaning(r.do), Then: Meaning(r.then), Fenced: r.fenced, Why: r.why}
}
