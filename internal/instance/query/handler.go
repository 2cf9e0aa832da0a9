package query

import (
	"bufio"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/stale"
	"github.com/kolkstreams/kolk/internal/state/token"
)

// Limits of requests.
const (
	mostQuestion  = 2*state.MaxKey + 4<<10 // bytes of a question
	mostEntries   = 10_000                 // entries for people
	usualEntries  = 100                    // the same without a limit in the request
	mostText      = 16 << 20               // bytes of entries for people
	mostRanges    = 64                     // answers with more than one entry at once
	textWithin    = 30 * time.Second       // for an answer for people
	longestRange  = 5 * time.Minute        // for an answer to another instance
	stalledWithin = 30 * time.Second       // for a reader to take the next piece, or to send its question
)

// Handler answers the questions of other instances and of people:
//
//	GET  /stores                      what stores there are
//	GET  /stores/{store}?key=...      entries, as JSON
//	POST /stores/{store}/{partition}  the question of another instance
func (s *Service) Handler() http.Handler {
	mux := http.NewServeMux()
	for pattern, h := range s.Routes() {
		mux.Handle(pattern, h)
	}
	return mux
}

// Routes returns the parts of Handler, by pattern.
func (s *Service) Routes() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"GET /stores":                      s.list,
		"GET /stores/{store}":              s.serve(s.text),
		"POST /stores/{store}/{partition}": s.serve(s.bytes),
	}
}

// list shows the stores.
func (s *Service) list(w http.ResponseWriter, r *http.Request) {
	type entry struct {
		Store string `json:"store"`
		Kind  string `json:"kind"`
		Key   string `json:"key"`
		Value string `json:"value"`
	}
	all := []entry{}
	for _, name := range slices.Sorted(maps.Keys(s.stores)) {
		if d := s.stores[name].decl; d.Read != nil && !d.Derived {
			all = append(all, entry{d.Name, d.Kind, d.Key, d.Value})
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.MarshalWrite(w, all) // an error is the reader's
	s.cfg.Log.Info("request", "pattern", r.Pattern, "from", r.RemoteAddr)
}

// reply is the answer to a request. It writes with a deadline for each piece, so that a slow reader
// cannot hold the state of a moment for long.
type reply struct {
	*bufio.Writer
	w       http.ResponseWriter
	control *http.ResponseController
	entries int
	bytes   int64
	status  int         // 0 before the first byte
	seen    *state.Seen // of a watcher
}

// piece is where the buffer of a reply goes.
type piece struct{ *reply }

func (p piece) Write(b []byte) (int, error) {
	_ = p.control.SetWriteDeadline(time.Now().Add(stalledWithin)) // not all servers have deadlines
	p.begin(http.StatusOK)
	n, err := p.w.Write(b)
	p.bytes += int64(n)
	return n, err
}

func (a *reply) begin(status int) {
	if a.status == 0 {
		if a.status = status; a.seen != nil {
			a.w.Header().Set(positionHeader, strconv.FormatInt(a.seen.Position, 10))
		}
		a.w.WriteHeader(status)
	}
}

// answerer answers a request for a store.
type answerer func(context.Context, *reply, *http.Request, Instance, *place) error

// serve returns a handler that logs one line about each request.
func (s *Service) serve(answer answerer) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { s.answer(w, r, answer) }
}

func (s *Service) answer(w http.ResponseWriter, r *http.Request, answer answerer) {
	began := time.Now()
	a := &reply{w: w, control: http.NewResponseController(w)}
	a.Writer = bufio.NewWriterSize(piece{a}, 32<<10)
	at := s.stores[r.PathValue("store")]
	in, err := s.cfg.Instance()
	if err == nil {
		w.Header().Set(instanceHeader, in.Process())
	}
	switch {
	case at == nil:
		err = errNoStore
	case at.decl.Read == nil || at.decl.Derived:
		err = errPrivate
	case err == nil:
		err = answer(r.Context(), a, r, in, at)
	}
	if err != nil {
		s.refuse(a, err)
	} else if err = a.Flush(); err == nil {
		a.begin(http.StatusOK)
	}
	_ = a.control.Flush()
	_ = a.control.SetWriteDeadline(time.Time{}) // the connection serves other requests
	attrs := []any{"store", r.PathValue("store"), "from", r.RemoteAddr, "status", a.status,
		"entries", a.entries, "bytes", a.bytes, "took", time.Since(began)}
	if s.cfg.LogKeys && r.Method == http.MethodGet {
		attrs = append(attrs, "question", r.URL.RawQuery)
	}
	if err != nil && a.status != http.StatusNotFound {
		attrs = append(attrs, "error", s.loggable(err))
	}
	level := slog.LevelInfo
	if r.Method == http.MethodPost && r.Header.Get(hopHeader) != "" { // from another instance
		level = slog.LevelDebug
	}
	s.cfg.Log.Log(r.Context(), level, "query", attrs...)
}

// absent is the reason of an error about a store or an entry that does not exist.
const absent = "absent"

var (
	errNoStore = errors.New("the application has no such store")
	errPrivate = errors.New("the store cannot be queried: only its operator reads it; /stores lists the others")
	errAbsent  = errors.New("there is no such entry")
	errLarge   = fmt.Errorf("the question has more than %d bytes", mostQuestion)
	errLoop    = errors.New("the request was passed on by another instance already")
)

// ErrStopped matches the error of Config.Instance once the App stops.
var ErrStopped = errors.New("the instance has stopped")

// loggable returns an error without keys, unless the log may have them.
func (s *Service) loggable(err error) string {
	if s.cfg.LogKeys {
		return err.Error()
	}
	name, _ := reasonOf(err)
	return name
}

// refuse answers with an error: as the status, if nothing was written yet.
func (s *Service) refuse(a *reply, err error) {
	name, status := reasonOf(err)
	switch {
	case errors.Is(err, errNoStore) || errors.Is(err, errPrivate) || errors.Is(err, errAbsent):
		name, status = absent, http.StatusNotFound
	case errors.Is(err, errLarge):
		name, status = "large", http.StatusRequestEntityTooLarge
	case errors.Is(err, errLoop):
		name, status = "loop", http.StatusLoopDetected
	case errors.Is(err, ErrStopped): // clients and load balancers try again after a 503, but not after a 500
		name, status = reasonOf(state.ErrMoved)
	}
	isText := a.w.Header().Get("Content-Type") != bytesType
	if a.status == 0 {
		a.Reset(piece{a}) // entries that were not sent yet
		a.w.Header().Set("Content-Type", "application/json")
		a.w.Header().Set(reasonHeader, name)
		if status == http.StatusServiceUnavailable {
			a.w.Header().Set("Retry-After", "1")
		}
		a.begin(status)
		isText = true
	}
	if isText {
		_ = json.MarshalWrite(a, map[string]string{"error": err.Error(), "reason": name}, json.Deterministic(true), anyText)
		_ = a.WriteByte('\n')
	} else {
		_, _ = a.Write(appendBytes(appendBytes([]byte{wireError}, name), err.Error()))
	}
	_ = a.Flush()
}

// anyText lets keys and values have any bytes. Those that are no text are replaced.
var anyText = jsontext.AllowInvalidUTF8(true)

const bytesType, linesType = "application/vnd.kolk.entries", "application/x-ndjson"

// bytes answers another instance, from the tasks and standbys of this one only.
func (s *Service) bytes(ctx context.Context, a *reply, r *http.Request, in Instance, at *place) error {
	if r.Header.Get(hopHeader) == "" {
		return fmt.Errorf("%w: only instances ask with POST; use GET", state.ErrQuestion)
	}
	partition, err := strconv.ParseInt(r.PathValue("partition"), 10, 32)
	if err != nil || partition < 0 {
		return fmt.Errorf("%w: partition %q is no number", state.ErrQuestion, r.PathValue("partition"))
	}
	_ = a.control.SetReadDeadline(time.Now().Add(stalledWithin))
	body, err := io.ReadAll(http.MaxBytesReader(a.w, r.Body, mostQuestion))
	_ = a.control.SetReadDeadline(time.Time{})
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return errLarge
	}
	if err != nil {
		return fmt.Errorf("%w: %w", state.ErrQuestion, err)
	}
	format, q, err := readQuestion(body)
	switch {
	case err != nil:
		return err
	case format != at.format:
		return fmt.Errorf("%w: the instance runs another version of the application, with the store as %q and not %q",
			state.ErrMoved, at.format, format)
	}
	if ctx, err = a.allowStale(ctx, r.Header.Get(maxStaleHeader)); err != nil {
		return err
	}
	if q.Op != state.OpGet {
		end, err := s.admit(ctx, &q)
		if err != nil {
			return err
		}
		defer end()
	}
	a.seen = q.Seen
	a.w.Header().Set("Content-Type", bytesType)
	var head []byte
	var failed error
	visit := func(f state.Found) bool {
		head = appendEntry(head[:0], f)
		if _, failed = a.Write(head); failed == nil {
			_, failed = a.Write(f.Value)
		}
		a.entries++
		return failed == nil
	}
	isHere, err := s.askHere(ctx, in, at, int32(partition), &q, visit)
	if _, ok := stale.MaxAge(ctx); ok && !isHere {
		isHere, err = true, in.AskStandby(ctx, at.sub, int32(partition), at.slot, &q, visit)
	}
	switch {
	case !isHere || err != nil && ctx.Err() != nil && (isPoll(&q) || q.Seen != nil): // the server may be stopping
		return state.ErrMoved
	case err != nil:
		return err
	case failed != nil:
		return failed
	}
	return a.WriteByte(wireEnd)
}

// textTimeout returns how long a question of people may take.
func (s *Service) textTimeout(q url.Values) time.Duration {
	if q.Has(tokenParameter) {
		return s.longestWait()
	}
	return textWithin
}

// text answers people. It asks other instances where necessary.
func (s *Service) text(ctx context.Context, a *reply, r *http.Request, _ Instance, at *place) error {
	if r.Header.Get(hopHeader) != "" {
		return errLoop
	}
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil { // a key that is not escaped must not become a question about all keys
		return fmt.Errorf("%w: %w", state.ErrQuestion, err)
	}
	limit, isAll := usualEntries, q.Get("limit") == "all"
	if !isAll { // else each partition has its time limit
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.textTimeout(q))
		defer cancel()
	}
	if q.Has("limit") && !isAll {
		n, err := strconv.Atoi(q.Get("limit"))
		if err != nil || n < 1 || n > mostEntries {
			return fmt.Errorf("%w: limit: write a number from 1 to %d, or all", state.ErrQuestion, mostEntries)
		}
		limit = n
	}
	if ctx, err = a.allowStale(ctx, q.Get(maxStaleParameter)); err != nil {
		return err
	}
	ctx = token.With(ctx, strings.Join(q[tokenParameter], ","))
	ignored, err := checkParameters(q, at.decl.Layout.Form)
	if err != nil {
		return err
	}
	if len(ignored) > 0 {
		a.w.Header().Set(ignoredHeader, strings.Join(ignored, ", "))
	}
	p := &page{view: view{s: s, at: at}}
	if p.from, err = parseCursor(q.Get("cursor")); err != nil {
		return err
	}
	reader, ok := at.decl.Read(p).(state.Texts)
	if !ok {
		return state.ErrQuestion
	}
	entries, single, err := reader.Text(ctx, q)
	if err != nil {
		return err
	}
	a.w.Header().Set("Content-Type", linesType)
	if single {
		a.w.Header().Set("Content-Type", "application/json")
	} else {
		end, err := s.limitOf(ctx, state.OpRange).take()
		if err != nil {
			return err
		}
		defer end()
	}
	for e, err := range entries {
		if err != nil {
			return err
		}
		if !isAll && (a.entries == limit || a.bytes > mostText) {
			more := `{"more":true}`
			if q.Has("cursor") { // other clients may compare the line as text
				more = fmt.Sprintf(`{"more":true,"cursor":"%v"}`, p.last)
			}
			_, err := a.WriteString(more + "\n")
			return err
		}
		if err := json.MarshalWrite(a, e, anyText, text.QueryOptions(at.decl.Value)); err != nil {
			return err
		}
		if err := a.WriteByte('\n'); err != nil {
			return err
		}
		a.entries++
	}
	if single && a.entries == 0 {
		return errAbsent
	}
	return nil
}
