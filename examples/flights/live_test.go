package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestLiveDemoServesItsPageUntilItIsStopped(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	ctx, stop := context.WithTimeout(t.Context(), patience)
	defer stop()
	printed, out := io.Pipe()
	go func() { out.CloseWithError(run(ctx, options{live: "127.0.0.1:0", flights: 1, log: quiet()}, out)) }()
	var page string
	for lines := bufio.NewScanner(printed); page == ""; {
		if !lines.Scan() {
			t.Fatal("the demo named no page:", lines.Err())
		}
		page = regexp.MustCompile(`http://\S+`).FindString(lines.Text())
	}
	for url, want := range map[string]string{
		page: "<title>kolk",
		// The only flight leaves again and again.
		strings.TrimSuffix(page, "kolk/") + "stores/delay-by-airport": `(?i)"flights":\d\d`,
	} {
		var body []byte
		for tick := time.Tick(20 * time.Millisecond); !regexp.MustCompile(want).Match(body); <-tick {
			resp, err := http.Get(url)
			if err != nil {
				t.Fatalf("%v; the last response had no %s: %s", err, want, body)
			}
			body, _ = io.ReadAll(resp.Body)
			resp.Body.Close()
		}
	}
	stop()
	if _, err := io.ReadAll(printed); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the demo left %v: %v", left, err)
	}
}
