package savepoint

import (
	"context"
	"crypto/sha256"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

const (
	manifestFile = "manifest.json"
	sumFile      = "manifest.sha256" // is written last
	maxManifest  = 256 << 20
)

func damaged(path string, why any) error {
	return fmt.Errorf("%w: %s: %v; copy the whole directory again, or use another savepoint", ErrDamaged, path, why)
}

// openFile refuses pipes and devices, which may never end.
func openFile(path string, most int64) (*os.File, error) {
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, damaged(path, "the file is missing")
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, damaged(path, "it is not a regular file")
	case info.Size() > most:
		return nil, damaged(path, fmt.Sprintf("it has more than %d bytes", most))
	}
	return os.Open(path)
}

func readFile(path string, most int64) ([]byte, error) {
	f, err := openFile(path, most)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, most))
}

// Open reads and checks the manifest of a savepoint.
func Open(dir string) (*Savepoint, error) {
	if _, err := os.Stat(filepath.Join(dir, sumFile)); err != nil {
		return nil, Refuse("%s is not a finished savepoint: %w; give the directory of `savepoint create`", dir, err)
	}
	sum, err := readFile(filepath.Join(dir, sumFile), 1<<10)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, manifestFile)
	content, err := readFile(path, maxManifest)
	if err != nil {
		return nil, err
	}
	s := &Savepoint{Dir: dir, ID: fmt.Sprintf("%x", sha256.Sum256(content))}
	if !strings.HasPrefix(string(sum), s.ID) {
		return nil, damaged(path, "its checksum is not that in "+sumFile)
	}
	if err := s.decode(content); errors.Is(err, meta.ErrNewer) {
		return nil, Refuse("%s was %w", dir, err)
	} else if err != nil {
		return nil, damaged(path, err)
	}
	return s, nil
}

func (m *Manifest) decode(content []byte) error {
	var head struct {
		Format uint64 `json:"format"`
	}
	if err := json.Unmarshal(content, &head); err == nil && head.Format > Format {
		return meta.Newer("savepoint format", head.Format)
	}
	if err := json.Unmarshal(content, m); err != nil {
		return err
	}
	if m.Format != Format || changelog.ValidName(m.Application) != nil {
		return errors.New("it lacks the format or the application")
	}
	m.setJournal(m.Journal)
	seen := make(map[string]bool)
	for i, t := range m.Topics {
		if t.Count() == 0 || changelog.ValidName(t.Name) != nil || seen[t.Name] {
			return fmt.Errorf("topic number %d lacks partitions or a name of its own", i)
		}
		seen[t.Name] = true
		if err := t.validate(); err != nil {
			return fmt.Errorf("%w (topic %s)", err, t.Name)
		}
	}
	return nil
}

func (t *Topic) validate() error {
	if !slices.Contains([]Role{Input, Internal, Changelog, Global, Output}, t.Role) {
		return fmt.Errorf("the role %.20q is not known", t.Role)
	}
	for _, s := range t.Shapes {
		for _, x := range slices.Concat(s.Keys, s.Values) {
			if !x.IsValid() {
				return errors.New("a JSON type is not valid")
			}
		}
	}
	for _, p := range t.Partitions {
		if min(p.Start, p.End, p.Next+1, p.Records, p.Bytes) < 0 {
			return errors.New("a number is negative")
		}
		if _, err := meta.DecodeMeta(p.Metadata); err != nil && p.Metadata != "" {
			return err
		}
	}
	return nil
}

// Verify reads all files, and compares them with the manifest.
func (s *Savepoint) Verify(ctx context.Context) error {
	for _, t := range s.Topics {
		if err := s.Rows(t)(ctx, func(int32, *engine.Record) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}
