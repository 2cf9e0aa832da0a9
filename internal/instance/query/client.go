package query

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/stale"
)

// Headers of requests between instances, and of answers.
const (
	hopHeader      = "Kolk-Hop"      // id of the instance that asks: who gets it must answer itself
	instanceHeader = "Kolk-Instance" // id of the instance that answers
	reasonHeader   = "Kolk-Reason"   // reason of an error, for programs
	positionHeader = "Kolk-Position" // state.Seen.Position
)

// getWithin is how long another instance may take to answer about one entry.
const getWithin = 10 * time.Second

// connectWithin is how long one attempt waits for a connection. Nothing answers at the address of a
// deleted pod, so a query would hang there although its task has a new owner.
const connectWithin = 2 * time.Second

var errNoConnection = fmt.Errorf("%w: no connection within %v", state.ErrUnreachable, connectWithin)

// limitConnecting returns a context for a request, which ends if that gets no connection in time.
func limitConnecting(ctx context.Context) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	late := time.AfterFunc(connectWithin, func() { cancel(errNoConnection) })
	late.Stop() // a transport of the user may never call the trace
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { late.Reset(connectWithin) },
		GotConn: func(httptrace.GotConnInfo) { late.Stop() },
	}), func() { late.Stop(); cancel(nil) }
}

// reasons are the errors that instances tell one another, with the status for people.
var reasons = []struct {
	name   string
	err    error
	status int
}{
	{"restoring", state.ErrRestoring, http.StatusServiceUnavailable},
	{"moved", state.ErrMoved, http.StatusServiceUnavailable},
	{"busy", state.ErrBusy, http.StatusServiceUnavailable},
	{"unreachable", state.ErrUnreachable, http.StatusBadGateway},
	{"token", state.ErrToken, http.StatusBadRequest},
	{"question", state.ErrQuestion, http.StatusBadRequest},
	{"timeout", context.DeadlineExceeded, http.StatusGatewayTimeout},
}

// reasonOf returns the reason and the status of an error.
func reasonOf(err error) (name string, status int) {
	for _, r := range reasons {
		if errors.Is(err, r.err) {
			return r.name, r.status
		}
	}
	return "failed", http.StatusInternalServerError
}

// errorOf returns the error of a reason that another instance has given.
func errorOf(reason, message string) error {
	for _, r := range reasons {
		if r.name == reason {
			return told{message, r.err}
		}
	}
	return errors.New(message)
}

// told is the error of another instance.
type told struct {
	message string
	cause   error
}

func (t told) Error() string { return t.message }
func (t told) Unwrap() error { return t.cause }

// askThere asks the instance that has a partition.
func (s *Service) askThere(ctx context.Context, from string, to state.Owner, at *place, partition int32,
	q *state.Question, visit func(state.Found) bool) error {
	if to.URL == "" {
		s.noAddress.Store(&failure{process: to.Process, at: time.Now()})
		return state.Lasting{Err: fmt.Errorf("%w: instance %s has no address: set Config.HTTP.URL there",
			state.ErrUnreachable, to.Process)}
	}
	within, late := longestRange, context.DeadlineExceeded
	if q.Op == state.OpGet || isPoll(q) { // often the machine of the instance is dead
		within, late = getWithin, fmt.Errorf("%w within %v", state.ErrUnreachable, getWithin)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, within, late)
	defer cancel()
	if isPoll(q) {
		var end context.CancelCauseFunc
		ctx, end = context.WithCancelCause(ctx)
		defer context.AfterFunc(s.stopped, func() { end(state.ErrMoved) })()
	}
	ctx, endLimit := limitConnecting(ctx)
	defer endLimit()
	url := strings.TrimSuffix(to.URL, "/") + "/stores/" + at.decl.Name + "/" + strconv.Itoa(int(partition))
	failed := func(err error) error {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		return fmt.Errorf("ask instance %s at %s: %w", to.Process, to.URL, err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(appendQuestion(nil, at.format, q)))
	if err != nil {
		return failed(err)
	}
	req.Header.Set(hopHeader, from)
	if maxAge, ok := stale.MaxAge(ctx); ok {
		req.Header.Set(maxStaleHeader, durationText(maxAge))
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return failed(fmt.Errorf("%w: %w", state.ErrUnreachable, err))
	}
	defer resp.Body.Close()
	switch id := resp.Header.Get(instanceHeader); {
	case id != "" && id != to.Process:
		return failed(fmt.Errorf("%w: instance %s answers there; set Config.HTTP.URL of each instance to its own address",
			state.ErrUnreachable, id))
	case resp.StatusCode != http.StatusOK:
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
		reason := resp.Header.Get(reasonHeader)
		if reason == absent { // the instance runs another version of the application, without the store
			reason = "moved"
		}
		err := errorOf(reason, fmt.Sprintf("%s: %s", resp.Status, bytes.TrimSpace(text)))
		if id == "" { // a proxy answers, or a server without App.Handler
			err = fmt.Errorf("%w: %w", state.ErrUnreachable, err)
		}
		return failed(err)
	}
	if age, err := time.ParseDuration(resp.Header.Get(staleHeader)); err == nil {
		stale.Note(ctx, age)
	}
	if q.Seen != nil && q.Op == state.OpGet {
		if q.Seen.Position, err = strconv.ParseInt(resp.Header.Get(positionHeader), 10, 64); err != nil {
			return failed(fmt.Errorf("the answer lacks the header %s; let proxies pass it", positionHeader))
		}
	}
	if err := readEntries(resp.Body, visit); err != nil {
		return failed(err)
	}
	return nil
}

// isPoll reports whether a question waits for a commit.
func isPoll(q *state.Question) bool { return q.Op.Awaits() || q.Op == state.OpChange }
