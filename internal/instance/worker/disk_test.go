//go:build scenarios

package worker

import (
	"archive/zip"
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
)

func TestUnusedStoreIsRemovedWithoutAMigration(t *testing.T) {
	files, err := zip.OpenReader("../../../store/badgerstore/testdata/valuelog-stopped-0fb7daf8.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	var log bytes.Buffer
	dir, env := t.TempDir(), &Env{Graph: new(graph.Graph)}
	env.Log = slog.New(slog.NewTextHandler(&log, nil))
	label, err := meta.CheckpointData{Stores: map[string]meta.CheckpointStore{"counts": {Next: 1}}}.Encode()
	err = errors.Join(err, os.CopyFS(dir, files), statedir.SetLabel(dir, label), env.RemoveUnused(dir))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || log.Len() > 0 {
		t.Errorf("the directory: %v; the log: %s", err, &log)
	}
}
