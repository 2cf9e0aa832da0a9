package badgerstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// mark is the content of the file STATE. After a restart, it tells whether the rows on disk can be
// trusted.
type mark struct {
	Format   int    `json:"format"`
	State    string `json:"state"`
	Boot     string `json:"boot,omitempty"` // id of the machine's boot, while the store is open
	Memtable int64  `json:"memtable"`       // size in bytes
	// Sum is the checksum of the fields above. Releases that keep no ENDS ignore it, and write none.
	Sum uint32 `json:"sum,omitempty"`
	// Lineage is a random id. IMAGE is valid only if it has the same one. A release that does not
	// pin the tables of IMAGE drops the id, and Open changes it after a kill.
	Lineage string `json:"lineage,omitempty"`
}

func (m mark) sum() uint32 {
	return max(1, checksum(fmt.Appendln(nil, m.Format, m.State, m.Boot, m.Memtable)))
}

const (
	markName   = "STATE"
	markFormat = 3 // the value log may have values from 8 KiB on; in format 2 they were longer than 64 KiB
	oldFormat  = 2 // the oldest one that can be read: format 1 had no gone rows
	running    = "RUNNING"
	clean      = "CLEAN"
)

// readMark returns the mark of a directory. It returns nil if there is none, or if the file is
// damaged.
func readMark(dir string) (*mark, error) {
	b, err := os.ReadFile(filepath.Join(dir, markName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the state mark in %s: %w", dir, err)
	}
	var m mark
	if err := json.Unmarshal(b, &m); err != nil || m.Sum != 0 && m.Format <= markFormat && m.Sum != m.sum() {
		return nil, nil
	}
	return &m, nil
}

// distrust returns why the rows in the directory cannot be trusted, or "" if they can.
func (m *mark) distrust(boot string) string {
	switch {
	case m == nil:
		return "it has no readable mark of its state"
	case m.Format > markFormat:
		return fmt.Sprintf("it was written by a newer kolk: its format is %d", m.Format)
	case m.Format < oldFormat:
		return fmt.Sprintf("its format is %d, this program knows formats %d to %d", m.Format, oldFormat, markFormat)
	case m.State == clean:
		return ""
	case m.State != running:
		return fmt.Sprintf("its mark says %q", m.State)
	case m.Boot == "" || boot == "":
		return "it was not closed, and it is unknown whether the machine was started anew since"
	case m.Boot != boot:
		return "it was not closed before the machine was started anew, so writes may be missing"
	}
	return ""
}

// write writes the mark to disk. If the machine crashes meanwhile, the file has the old mark or the
// new one.
func (m mark) write(dir string) error {
	m.Sum = m.sum()
	b, err := json.Marshal(m)
	if err == nil {
		err = replaceFile(dir, markName, append(b, '\n'))
	}
	if err != nil {
		return fmt.Errorf("write the state mark in %s: %w", dir, err)
	}
	return nil
}

// replaceFile writes a file and syncs it. After a crash, there is the old file or the new one.
func replaceFile(dir, name string, content []byte) error {
	path := filepath.Join(dir, name)
	if err := writeFile(path+".new", content); err != nil {
		return err
	}
	if err := os.Rename(path+".new", path); err != nil {
		return err
	}
	return syncDir(dir)
}

// writeFile writes a file and syncs its content.
func writeFile(path string, content []byte) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err == nil {
		err = syncFile(f)
	}
	return errors.Join(err, f.Close())
}
