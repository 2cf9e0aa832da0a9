package apptest

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json/v2"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/store/badgerstore"
)

const releaseData = "../everystate/testdata/"

// releaseWorld has the topics of a release's recording, still empty.
type releaseWorld struct {
	*World
	driver   *everystate.Driver
	recorded everystate.Recording
	stateDir string // as the release has left it
}

func runRelease(t *testing.T, release string, body func(w *releaseWorld)) {
	w := &releaseWorld{World: &World{T: t}, stateDir: t.TempDir()}
	w.OK(json.Unmarshal(w.file(releaseData, release, "kafka.json"), &w.recorded))
	archive, err := zip.OpenReader(releaseData + release + "/statedir.zip")
	w.OK(err)
	defer archive.Close()
	w.OK(os.CopyFS(w.stateDir, archive))
	// A checkpoint is trusted only for a while after it was written.
	RunAt(t, archive.File[0].Modified.Add(10*time.Minute), nil, func(world *World) {
		w.World = world
		var toBroker, toClient []string
		for name, topic := range w.recorded.Topics {
			created, err := w.Admin.CreateTopic(w.T.Context(), everystate.Partitions, 1, topic.Config, name)
			w.OK(err)
			toBroker = append(toBroker, string(topic.ID[:]), string(created.ID[:]))
			toClient = append(toClient, string(created.ID[:]), string(topic.ID[:]))
		}
		requests, responses := strings.NewReplacer(toBroker...), strings.NewReplacer(toClient...)
		w.WrapConn = func(c net.Conn) net.Conn { return &topicIDConn{Conn: c, requests: requests, responses: responses} }
		ctx, cancel := context.WithTimeout(w.T.Context(), 2*time.Minute)
		defer cancel()
		w.driver = everystate.NewDriver(ctx, w.T, "app", kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext))
		body(w)
	}, kfake.ClusterID(w.recorded.Cluster))
}

func (w *releaseWorld) file(path ...string) []byte {
	w.T.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	w.OK(err)
	return content
}

func (w *releaseWorld) start(c kolk.Config) *Instance {
	return w.Start(everystate.Topology("app", func(_, _ string) {}), c).Ready()
}

// topicIDConn shows an instance the topic ids of a recording. Offsets and checkpoints refer to
// them, and kfake chooses its own.
type topicIDConn struct {
	net.Conn
	requests, responses *strings.Replacer
	unread              strings.Reader
}

func (c *topicIDConn) Write(request []byte) (int, error) {
	return io.WriteString(c.Conn, c.requests.Replace(string(request)))
}

func (c *topicIDConn) Read(p []byte) (int, error) {
	if c.unread.Len() == 0 {
		var response bytes.Buffer
		_, err := io.CopyN(&response, c.Conn, 4)
		if err == nil {
			_, err = io.CopyN(&response, c.Conn, int64(binary.BigEndian.Uint32(response.Bytes())))
		}
		if err != nil {
			return 0, err
		}
		c.unread.Reset(c.responses.Replace(response.String()))
	}
	return c.unread.Read(p)
}

// Each release has processed the first half of the input. The second half must give the output of
// an uninterrupted run.
func TestStateOfReleasesOpens(t *testing.T) {
	t.Parallel()
	for i, release := range everystate.Releases {
		for _, hasDisk := range []bool{true, false} {
			if !hasDisk && testing.Short() {
				continue
			}
			t.Run(fmt.Sprint(release, " disk=", hasDisk), func(t *testing.T) {
				runRelease(t, release, func(w *releaseWorld) {
					w.driver.Replay(&w.recorded)
					c := w.Config("app")
					if hasDisk {
						c.StateDir = w.stateDir
					}
					var log logtest.Buffer
					c.Logger = slog.New(slog.NewTextHandler(&log, nil))
					r := w.start(c)
					// The checkpoints of the first release do not say which rows belong to which store.
					if wiped := strings.Contains(log.String(), "; it is read from "); wiped != (hasDisk && i == 0) {
						w.T.Errorf("local stores were wiped: %v\n%s", wiped, log.String())
					}
					if notices := r.App.Health().Notices; len(notices) > 0 {
						w.T.Errorf("notices: %+v", notices)
					}
					w.driver.Process(everystate.Half, everystate.Steps)
					want := strings.Split(strings.TrimSuffix(string(w.file(releaseData, "output.txt")), "\n"), "\n")
					if diff := cmp.Diff(want, w.driver.Output()); diff != "" {
						w.T.Errorf("the output differs (-uninterrupted +got):\n%s", diff)
					}
				})
			})
		}
	}
}

// A rollback and a rolling deploy need the last release to read what is written today. If this test
// fails, see docs/stored-formats.md.
func TestStateIsWrittenAsByTheLastRelease(t *testing.T) {
	t.Parallel()
	runRelease(t, everystate.Releases[len(everystate.Releases)-1], func(w *releaseWorld) {
		c := w.Config("app")
		w.OK(os.Mkdir(c.StateDir+"/app", 0o755))
		w.OK(os.WriteFile(c.StateDir+"/app/process", w.file(w.stateDir, "app/process"), 0o644))
		w.driver.FillGlobal()
		r := w.start(c)
		w.driver.Process(0, everystate.Half)
		got := w.driver.Record()
		delete(got.Topics, "app-json-shapes-topic") // an addition that the last release ignores
		// Version 2 of the group's user data appends fields, which the last release ignores.
		got.Subscription = append([]byte{1}, got.Subscription[1:len(w.recorded.Subscription)]...)
		got.Assignment = append([]byte{1}, got.Assignment[1:len(w.recorded.Assignment)]...)
		w.OK(r.Stop())
		if diff := cmp.Diff(storedInKafka(&w.recorded), storedInKafka(got)); diff != "" {
			w.T.Errorf("Kafka (-release +now):\n%s", diff)
		}
		if diff := cmp.Diff(w.storedOnDisk(w.stateDir), w.storedOnDisk(c.StateDir)); diff != "" {
			w.T.Errorf("the state directory (-release +now):\n%s", diff)
		}
	})
}

// storedInKafka returns the bytes that do not depend on when the commits were.
func storedInKafka(from *everystate.Recording) map[string]string {
	out := map[string]string{"subscription": fmt.Sprintf("%q", from.Subscription), "assignment": fmt.Sprintf("%q", from.Assignment)}
	for name, topic := range from.Topics {
		for i, p := range topic.Partitions {
			at := fmt.Sprint(name, "/", i)
			metadata := exactlyonce.SplitMetadata(p.Metadata)
			out[at+" stamp"] = p.Metadata[len(metadata):max(len(metadata), len(p.Metadata)-11)]
			if strings.HasPrefix(name, "app.") {
				// An addition that the last release ignores.
				m, _ := meta.DecodeMeta(metadata)
				if offset, ok := m.Sent["/offset"]; ok && offset == p.Committed {
					delete(m.Sent, "/offset")
					metadata = m.Encode()
				}
				out[at+" metadata"] = metadata
				continue
			}
			for _, r := range p.Records {
				if name == "app-closed-store-changelog" || name == "app-throttle-changelog" {
					r.Time = 0 // of the wall clock
				}
				key, value := fmt.Sprintf("%s %q", at, r.Key), fmt.Sprintf("%q %q at %d", r.Value, r.Headers, r.Time)
				switch {
				case name == "app-hot-repartition": // one mark for each record that was combined
					n := uint64(1)
					if len(r.Headers) == 1 && r.Headers[0].Key == "kolk.combined" {
						n, _ = binary.Uvarint(r.Headers[0].Value)
					}
					out[key] += strings.Repeat("|", int(n))
				case !strings.HasSuffix(name, "-changelog"):
					out[key+" "+value] += "|"
				case r.Value == nil:
					delete(out, key)
				default:
					out[key] = value
				}
			}
		}
	}
	return out
}

// storedOnDisk returns the files and checkpoint data of the tasks, without offsets, wall clock times
// and memory sizes.
func (w *releaseWorld) storedOnDisk(dir string) map[string]string {
	varying := regexp.MustCompile(`(^|"(?:at|next|memtable)":)\d+`)
	added := regexp.MustCompile(`,"sum":\d+`) // the last release ignores it
	out := make(map[string]string)
	files, err := filepath.Glob(dir + "/app/tasks/*_[01].reach")
	if len(files) == 0 {
		w.T.Fatalf("no tasks in %s: %v", dir, err)
	}
	for _, reach := range files {
		task := strings.TrimSuffix(reach, ".reach")
		mark := added.ReplaceAll(w.file(task, "STATE"), nil)
		s, err := badgerstore.OpenOrWipe(task, badgerstore.Config{MinFree: 1})
		w.OK(err)
		out[filepath.Base(task)] = string(varying.ReplaceAll(slices.Concat(w.file(reach), mark, s.Data()), []byte("${1}0")))
		w.OK(s.Close(false))
	}
	return out
}
