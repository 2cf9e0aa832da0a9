//go:build scenarios

package savepoint

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var record = appendRecord(nil, &changelog.Record{Key: []byte("k"), Offset: 7, Timestamp: 9}, 0, 0)

const manifest = `{"format":1,"application":"a","topics":[{"name":"t","role":"changelog",
"partitions":[{"next":-1,"records":1,"bytes":%d,"sha256":"%x"}]}]}`

// write makes a savepoint with right checksums.
func write(t *testing.T, manifest string, records []byte) string {
	dir := t.TempDir()
	packed, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	file := packed.EncodeAll(records, nil)
	text := fmt.Appendf(nil, manifest, len(file), sha256.Sum256(file))
	for name, content := range map[string][]byte{"0-0.zst": file, manifestFile: text,
		sumFile: fmt.Appendf(nil, "%x", sha256.Sum256(text))} {
		must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	return dir
}

func check(t *testing.T, dir string) error {
	s, err := Open(dir)
	if err != nil {
		return err
	}
	return s.Verify(t.Context())
}

func TestEveryDamageIsFound(t *testing.T) {
	dir := write(t, manifest, record)
	for _, name := range []string{"0-0.zst", manifestFile, sumFile} {
		must(t, check(t, dir))
		path := filepath.Join(dir, name)
		whole, err := os.ReadFile(path)
		must(t, err)
		for i := range whole {
			flipped := bytes.Clone(whole)
			flipped[i] ^= 1 << (i % 8)
			for _, content := range [][]byte{flipped, whole[:i]} {
				must(t, cmp.Or(os.Remove(path), os.WriteFile(path, content, 0o600)))
				if err := check(t, dir); !errors.Is(err, ErrDamaged) {
					t.Fatalf("%s at byte %d: %v", name, i, err)
				}
			}
		}
		if must(t, cmp.Or(os.Remove(path), os.Mkdir(path, 0o700))); !errors.Is(check(t, dir), ErrDamaged) {
			t.Errorf("a directory passes as %s", name)
		}
		must(t, cmp.Or(os.Remove(path), os.WriteFile(path, whole, 0o600)))
	}
}

func TestWrongContentWithRightChecksums(t *testing.T) {
	for _, c := range [][3]string{
		{`"format":1`, `"format":2`, "newer kolk"},
		{`"name":"t"`, `"name":"../t"`, "a name of its own"},
		{`"topics":[`, `"topics":[null,`, "lacks partitions"},
		{`"records":1`, `"records":9000000000000`, "record 2 of t/0"},
		{`"records":1`, `"records":-1`, "negative"},
		{`"role"`, `"shapes":[{"values":[null]}],"role"`, "JSON type"},
		{`"next":-1`, `"next":1,"metadata":"?"`, "metadata"},
	} {
		err := check(t, write(t, strings.Replace(manifest, c[0], c[1], 1), record))
		if !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("%s: got %v, want %q", c[1], err, c[2])
		}
	}
	for _, records := range [][]byte{{0, 0, 0xfe, 0xff, 0xff, 0xff, 0x7f}, bytes.Repeat(record, 2)} {
		if err := check(t, write(t, manifest, records)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%x: %v", records, err)
		}
	}
}

func TestOnlyTheRemainsOfCreateAreRemoved(t *testing.T) {
	dir := write(t, manifest, record)
	must(t, os.Remove(filepath.Join(dir, sumFile)))
	if _, err := claimDir(dir); !errors.Is(err, ErrRefused) {
		t.Fatalf("files of unknown origin: %v", err)
	}
	must(t, os.Mkdir(filepath.Join(dir, unfinishedDir), 0o700))
	release, err := claimDir(dir)
	must(t, err)
	if _, err := claimDir(dir); !errors.Is(err, ErrRefused) {
		t.Errorf("a second writer: %v", err)
	}
	release(true)
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

func FuzzRecord(f *testing.F) {
	f.Add(record)
	f.Add([]byte{2, 1, 0, 1, 2, 2, 'v', 0})
	decode := func(b []byte) (r engine.Record, err error) {
		err = (&decoder{from: bufio.NewReader(bytes.NewReader(b))}).next(&r)
		return r, err
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decode(b)
		if err != nil {
			return
		}
		in := changelog.Record{Key: r.Key, Value: r.Value, Offset: r.Offset, Timestamp: r.Time}
		for _, h := range r.Headers {
			in.Headers = append(in.Headers, kgo.RecordHeader(h))
		}
		if again, err := decode(appendRecord(nil, &in, 0, 0)); err != nil || !reflect.DeepEqual(r, again) {
			t.Errorf("%+v became %+v: %v", r, again, err)
		}
	})
}

func FuzzManifest(f *testing.F) {
	f.Add(fmt.Appendf(nil, manifest, 1, "x"))
	f.Fuzz(func(t *testing.T, b []byte) {
		var m Manifest
		if m.decode(b) != nil {
			return
		}
		for _, topic := range m.Topics {
			if m.Topic(topic.Name) != topic || topic.Committed(0).Next < -1 {
				t.Errorf("accepted %+v", topic)
			}
		}
	})
}

func FuzzParseFrom(f *testing.F) {
	for s, want := range map[string]From{
		" a.b = Latest":          {Topic: "a.b", Start: graph.Start{Latest: true}},
		"a/3@17":                 {Topic: "a", IsOffset: true, Partition: 3, Offset: 17},
		"saved":                  {IsSaved: true},
		"a=1970-01-01T00:00:01Z": {Topic: "a", Start: graph.Start{At: 1000}},
	} {
		if got, err := ParseFrom(s); got != want || err != nil {
			f.Errorf("%q: %+v, %v", s, got, err)
		}
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if got, err := ParseFrom(s); err == nil && min(got.Offset, int64(got.Partition), got.Start.At) < 0 {
			t.Errorf("%q: %+v", s, got)
		}
	})
}
