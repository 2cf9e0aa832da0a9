// Package registry runs a real schema registry as a child process: Apicurio Registry, from the jars
// that Maven fetches, with the REST API of Confluent's registry. It keeps Avro, Protobuf and JSON
// schemas in memory and refuses incompatible ones.
//
//	r := registry.Start(t)                         // ends with the test
//	client, err := sr.NewClient(sr.URLs(r.URL), registry.LongTimeout())
//
// The first start on a machine downloads 160 MB. A start takes several seconds, so tests of one kind
// share a server and have subjects of their own.
//
// # Differences from Confluent's registry
//
// The level of compatibility is NONE, not BACKWARD, until a subject has one. Set the levels of
// subjects and not the global level: a subject cannot return to NONE below a global level. A
// subject with a level refuses an Avro schema with references. A refusal has the status 409 and no
// error code. A subject that is deleted is gone for good.
package registry

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/maven"
	"github.com/kolkstreams/kolk/integration/wait"
)

//go:embed pom.xml
var files embed.FS

// Registry is a server that runs.
type Registry struct {
	URL string // base URL for clients of Confluent's API

	process *child.Process
	log     *output
}

// LongTimeout is an option for a test's clients of the server. The first request of each kind loads
// classes, which on a busy machine takes longer than the five seconds that sr allows.
func LongTimeout() sr.ClientOpt { return sr.HTTPClient(&http.Client{Timeout: 2 * time.Minute}) }

// Start starts a registry for a test, and ends it with the test. Without Java the test fails and
// says what to install.
func Start(t testing.TB) *Registry {
	t.Helper()
	r, err := Launch(t.Context())
	if err != nil {
		t.Fatalf("no schema registry for the test: %v", err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("registry:\n%s", r.log.tail())
		}
		if err := r.Close(); err != nil {
			t.Errorf("end the registry: %v", err)
		}
	})
	return r
}

// Launch starts a registry on a free port of 127.0.0.1 and returns when the registry answers. Its
// error wraps maven.ErrMissing if Java is not installed.
func Launch(ctx context.Context) (*Registry, error) {
	cache, err := maven.CacheDir()
	if err != nil {
		return nil, err
	}
	dir, err := maven.Run(ctx, cache, "registry", files, "dependency:unpack")
	if err != nil {
		return nil, fmt.Errorf("fetch the schema registry: %w", err)
	}
	jar := filepath.Join(dir, "target", "dependency", "quarkus-run.jar")
	cmd := exec.Command("java", append(maven.QuickJVM(), "-Xmx256m", "-jar", jar)...)
	cmd.Env = append(os.Environ(), "QUARKUS_HTTP_HOST=127.0.0.1", "QUARKUS_HTTP_PORT=0",
		"QUARKUS_MANAGEMENT_HOST=127.0.0.1", "QUARKUS_MANAGEMENT_PORT=0")
	r := &Registry{log: &output{address: make(chan string, 1)}}
	cmd.Stdout, cmd.Stderr = r.log, r.log
	if r.process, err = child.Start(cmd); err != nil {
		return nil, err
	}
	if err := r.ready(ctx); err != nil {
		return nil, errors.Join(err, r.process.Kill())
	}
	return r, nil
}

// ready waits until the server has said where it listens, and answers there.
func (r *Registry) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	started := wait.For{What: "the schema registry", Every: 50 * time.Millisecond, Watch: []*child.Process{r.process}}
	err := started.Until(ctx, func() error {
		select {
		case address := <-r.log.address:
			r.URL = address + "/apis/ccompat/v7"
		default:
		}
		if r.URL == "" {
			return errors.New("it does not listen")
		}
		return ping(ctx, r.URL+"/subjects")
	})
	if err != nil {
		return fmt.Errorf("%w\n%s", err, r.log.tail())
	}
	return nil
}

func ping(ctx context.Context, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// Close ends the server, and its schemas with it.
func (r *Registry) Close() error { return r.process.Kill() }

// output keeps what the server prints, and finds the server's address in it.
type output struct {
	address chan string // receives the address once; buffered

	mu    sync.Mutex
	text  bytes.Buffer
	found bool
}

var listening = regexp.MustCompile(`Listening on: (http://[0-9.]+:[0-9]+)\D`)

// Write never fails.
func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text.Write(b)
	if !o.found {
		if m := listening.FindSubmatch(o.text.Bytes()); m != nil {
			o.found = true
			o.address <- string(m[1])
		}
	}
	return len(b), nil
}

// tail returns the end of the output, for error messages.
func (o *output) tail() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	b := o.text.Bytes()
	return string(b[max(0, len(b)-4000):])
}
