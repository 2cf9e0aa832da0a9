package peercopy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

// Path is the route. Its parameters are application, partition, and store for each store on disk.
const Path = "/kolk/api/v1/copy"

const (
	// queueFor is how long a request waits for its turn. It is well below receiveWithin.
	queueFor = 5 * time.Second
	// sendWithin is how long a receiver may need for sendAtOnce bytes.
	sendWithin = 30 * time.Second
	sendAtOnce = 1 << 20
)

// ErrOpening means that a task's stores can be copied as soon as it runs.
var ErrOpening = errors.New("the task is still being restored")

var errBusy = errors.New("the instance is sending another copy")

// Server sends images of the stores of an instance.
type Server struct {
	Application string
	Graph       *graph.Graph
	// Stores returns the stores of a task or a warm standby, or the reason why there are none.
	Stores func(sub *graph.Sub, partition int32) (diskimage.Store, error)
	// Authorize returns an error unless the caller may read these stores whole.
	Authorize func(r *http.Request, stores []string) error
	Log       *slog.Logger

	turn chan struct{} // has an element while an image is sent
}

// Route returns the route, which must only be served with a token.
func (s Server) Route() serve.Route {
	s.turn = make(chan struct{}, 1)
	return serve.Route{Pattern: "GET " + Path, Handler: http.HandlerFunc(s.handle), Check: s.check, Added: true}
}

// subOf returns the first sub-topology that has one of the requested stores on disk, or nil.
func (s *Server) subOf(r *http.Request) *graph.Sub {
	wanted := r.URL.Query()["store"]
	for _, sub := range s.Graph.Subs {
		if slices.ContainsFunc(storesOnDisk(sub), func(name string) bool { return slices.Contains(wanted, name) }) {
			return sub
		}
	}
	return nil
}

func storesOnDisk(sub *graph.Sub) (names []string) {
	for _, d := range sub.Stores {
		if !d.InMemory {
			names = append(names, d.Full())
		}
	}
	return names
}

// check covers all stores of the task, because an image also has those that were not requested.
func (s *Server) check(r *http.Request) error {
	var names []string
	if sub := s.subOf(r); sub != nil {
		for _, d := range sub.Stores {
			names = append(names, d.Name)
		}
	}
	return s.Authorize(r, names)
}

func (s *Server) handle(w http.ResponseWriter, r *http.Request) {
	sub, query := s.subOf(r), r.URL.Query()
	partition, err := strconv.ParseInt(query.Get("partition"), 10, 32)
	// Another application may have taken over the address of a peer.
	if err != nil || sub == nil || query.Get("application") != s.Application {
		http.Error(w, fmt.Sprintf("application %q has no such task", s.Application), http.StatusNotFound)
		return
	}
	stores, err := s.Stores(sub, int32(partition))
	var image diskimage.Image
	if err == nil {
		image, err = s.take(r.Context(), stores)
	}
	switch {
	case errors.Is(err, errBusy):
		http.Error(w, err.Error(), http.StatusTooManyRequests)
	case errors.Is(err, ErrOpening):
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case err != nil:
		http.Error(w, err.Error(), http.StatusNotFound)
	default:
		s.send(w, image, s.Log.With("task", sub.TaskID(int32(partition)), "to", r.RemoteAddr))
	}
}

// take returns an image, together with the turn to send it.
func (s *Server) take(ctx context.Context, stores diskimage.Store) (diskimage.Image, error) {
	if len(s.turn) > 0 { // a small store must not wait for a large one, only to be refused
		image, err := stores.Take()
		if err != nil {
			return nil, err
		}
		image.Release()
	}
	select {
	case s.turn <- struct{}{}:
	case <-time.After(queueFor):
		return nil, errBusy
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	image, err := stores.Take()
	if err != nil {
		<-s.turn
	}
	return image, err
}

// send writes the response, and releases the image and the turn.
func (s *Server) send(w http.ResponseWriter, image diskimage.Image, log *slog.Logger) {
	release := sync.OnceFunc(func() {
		image.Release()
		<-s.turn
	})
	defer release()
	w.Header().Set("Content-Type", "application/octet-stream")
	d := image.Description()
	w.Header().Set("Content-Length", fmt.Sprint(int64(len(d.Encode()))+d.Size())) // chunks would rule out sendfile
	began := time.Now()
	n, err := image.WriteTo(upload{w, release})
	if err != nil { // the receiver knows the size, so it notices
		log.Info("a copy to a peer broke off", "bytes", n, "error", err)
		return
	}
	log.Info("sent the stores to a peer", "bytes", n, "took", time.Since(began).Round(time.Millisecond))
}

// upload is a response whose writes time out.
type upload struct {
	to      http.ResponseWriter
	stalled func()
}

// Write implements io.Writer.
func (u upload) Write(b []byte) (int, error) {
	n, err := u.copy(bytes.NewReader(b))
	return int(n), err
}

// ReadFrom implements io.ReaderFrom, so that the kernel can send a table without a copy.
func (u upload) ReadFrom(r io.Reader) (sent int64, err error) {
	rest, ok := r.(*io.LimitedReader) // package net finds a file behind one limit, but not behind two
	if !ok {
		rest = &io.LimitedReader{R: r, N: math.MaxInt64}
	}
	for {
		n, err := u.copy(io.LimitReader(rest.R, min(rest.N, sendAtOnce)))
		sent, rest.N = sent+n, rest.N-n
		if err != nil || n < sendAtOnce {
			return sent, err
		}
	}
}

func (u upload) copy(part io.Reader) (int64, error) {
	// A user's middleware may hide the deadline. The write then hangs, but holds nothing up.
	_ = http.NewResponseController(u.to).SetWriteDeadline(time.Now().Add(sendWithin))
	timer := time.AfterFunc(sendWithin, u.stalled)
	n, err := io.Copy(u.to, part)
	isInTime := timer.Stop()
	if !isInTime {
		return n, fmt.Errorf("the peer has stalled for %v", sendWithin)
	}
	return n, err
}
