package serve

import (
	"bytes"
	"context"
	"encoding/json/v2"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// Client sends requests to instances, with the credentials of a Config.
type Client struct {
	// HTTP sends the token. It follows no redirect, whose target would get the token too.
	HTTP   *http.Client
	config Config
}

// NewClient returns a client. The context of each request limits its time.
func NewClient(c Config) *Client {
	c.Transport = c.transport()
	return &Client{config: c, HTTP: &http.Client{
		Transport:     c.Client(),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Close closes idle connections.
func (c *Client) Close() { (&http.Client{Transport: c.config.Transport}).CloseIdleConnections() }

// StatusError is a response with another status than 2xx.
type StatusError struct {
	URL    string // of the instance
	Status int
	Reason string // the header Kolk-Reason
	Text   string // the start of the body
}

// Error returns the response, with a remedy if its text has none for the command line.
func (e *StatusError) Error() string {
	text := e.Text
	switch {
	case e.Status/100 == 3:
		text = "a redirect is not followed, because its target would get the token; give the instance's own URL"
	case strings.Contains(text, errNoToken.Error()):
		text = "the token is missing or wrong; set KOLK_HTTP_TOKEN as in the instances"
	}
	return fmt.Sprintf("%s answers with status %d: %s", e.URL, e.Status, text)
}

// Get requests a path of the instance at base. The caller closes the body.
func (c *Client) Get(ctx context.Context, base, path string) (*http.Response, error) {
	return c.do(ctx, http.MethodGet, base, path, nil)
}

// Write posts JSON with the write token. The caller closes the body.
func (c *Client) Write(ctx context.Context, base, path string, body []byte) (*http.Response, error) {
	return c.do(ctx, http.MethodPost, base, path, body)
}

// mostJSON limits the bytes of a response that is read into memory.
const mostJSON = 64 << 20

// JSON decodes the response of Get.
func (c *Client) JSON(ctx context.Context, base, path string, out any, opts ...json.Options) error {
	resp, err := c.Get(ctx, base, path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := json.UnmarshalRead(http.MaxBytesReader(nil, resp.Body, mostJSON), out, opts...); err != nil {
		return fmt.Errorf("read the response of %s: %w; check that this is the URL of an instance", base, err)
	}
	return nil
}

func (c *Client) do(ctx context.Context, method, base, path string, body []byte) (*http.Response, error) {
	if err := (Config{Token: c.config.Token, WriteToken: c.config.WriteToken}).validateTokens(); err != nil {
		return nil, fmt.Errorf("HTTP.%w", err)
	}
	r, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(base, "/")+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if method == http.MethodPost {
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set(WriteHeader, c.config.WriteToken)
	}
	resp, err := c.HTTP.Do(r)
	if err != nil || resp.StatusCode/100 == 2 {
		return resp, err
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 2<<10)) // the status says enough without it
	return nil, &StatusError{base, resp.StatusCode, resp.Header.Get("Kolk-Reason"), string(bytes.TrimSpace(text))}
}
