//go:build drills

package drills

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/integration/wait"
)

// errUnavailable is in the error of a request that may be repeated.
var errUnavailable = errors.New("unavailable")

// balancer routes each request to a random instance.
type balancer struct {
	token string

	mu       sync.Mutex
	backends []backend
}

type backend struct {
	instance *process
	url      string
}

func (b *balancer) add(p *process, url string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.backends = append(b.backends, backend{p, url})
}

func (b *balancer) remove(gone ...*process) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.backends = slices.DeleteFunc(b.backends, func(b backend) bool { return slices.Contains(gone, b.instance) })
}

func (b *balancer) route(ctx context.Context, method, path string, body []byte, response any) error {
	b.mu.Lock()
	backends := slices.Clone(b.backends)
	b.mu.Unlock()
	if len(backends) == 0 {
		return fmt.Errorf("%w: no instance is ready", errUnavailable)
	}
	return b.request(ctx, method, backends[rand.IntN(len(backends))].url+path, body, response)
}

func (b *balancer) request(ctx context.Context, method, url string, body []byte, response any) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+b.token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnavailable, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", errUnavailable, err)
	case resp.StatusCode == http.StatusServiceUnavailable:
		return fmt.Errorf("%w: %s", errUnavailable, text)
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, text)
	}
	return json.Unmarshal(text, response)
}

// callers send readings through the service. Each then reads its account with the token, through
// any instance, and retries until it has a response.
type callers struct {
	books    *books
	balancer *balancer

	isRepairing atomic.Bool // set when the backfill of the accounts begins

	waiting, served, retries atomic.Int64
	firstFailure, lastRetry  atomic.Pointer[error]
}

// send reports whether the service has accepted the nth reading of a customer.
func (c *callers) send(ctx context.Context, r reading, nth int) bool {
	var token string
	err := c.balancer.route(ctx, http.MethodPost, "/usage/"+r.customer, r.encode(), &token)
	if err != nil {
		if !errors.Is(err, errUnavailable) {
			c.firstFailure.CompareAndSwap(nil, &err)
		}
		return false
	}
	c.waiting.Add(1)
	go func() {
		defer c.waiting.Add(-1)
		if err := c.readBack(ctx, r.customer, token, nth); err != nil {
			c.firstFailure.CompareAndSwap(nil, &err)
			return
		}
		c.served.Add(1)
	}()
	return true
}

// readBack wants an account that includes the nth reading, and is right for the readings it has.
func (c *callers) readBack(ctx context.Context, customer, token string, nth int) error {
	var got account
	wasRepaired := c.books.hasRightAccounts.Load()
	path := "/accounts/" + customer + "?after=" + url.QueryEscape(token)
	err := wait.For{What: path, Every: 500 * time.Millisecond}.Until(ctx, func() error {
		err := c.balancer.route(ctx, http.MethodGet, path, nil, &got)
		if !errors.Is(err, errUnavailable) {
			return wait.Abort(err)
		}
		c.retries.Add(1)
		c.lastRetry.Store(&err)
		return err
	})
	if err != nil {
		return err
	}
	want := c.books.account(customer, max(nth, got.Readings), wasRepaired)
	if got != want && c.isRepairing.Load() { // the backfill may have committed before the read
		want = c.books.account(customer, max(nth, got.Readings), true)
	}
	return unless(got == want, "after reading %d of %s, a caller got %+v, want %+v", nth, customer, got, want)
}

func (c *callers) failure() error {
	if err := c.firstFailure.Load(); err != nil {
		return *err
	}
	return nil
}

func (c *callers) String() string {
	text := fmt.Sprintf("%d callers served, %d waiting, %d retries", c.served.Load(), c.waiting.Load(), c.retries.Load())
	if err := c.lastRetry.Load(); err != nil {
		text += fmt.Sprintf(", the last after %q", *err)
	}
	return text
}
