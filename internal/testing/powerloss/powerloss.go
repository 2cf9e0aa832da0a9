// Package powerloss imitates lost writes in the state directory of a killed instance. Its tests
// check how much an application has to read afterwards. The tests of store/badgerstore have an
// exact model of what is synced.
package powerloss

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// Imitate drops the ends of write-ahead logs, which are not synced. With isReboot, the open stores
// also get another boot id. It returns how many open stores have an image.
func Imitate(r *rand.Rand, dir string, isReboot bool) (images int, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case os.IsNotExist(err): // the instance was killed before it created dir
			return nil
		case err != nil:
			return err
		case filepath.Ext(path) == ".mem" && r.IntN(4) > 0:
			return dropEnd(r, path)
		case d.Name() != "STATE":
			return nil
		}
		m, isOpen := readMark(path)
		if _, err := os.Stat(filepath.Join(filepath.Dir(path), "IMAGE")); isOpen && err == nil {
			images++
		}
		if isOpen && isReboot {
			return m.writeWithOtherBoot(path)
		}
		return nil
	})
	return images, err
}

// dropEnd replaces the entries of a log by zeros, from a random byte on.
func dropEnd(r *rand.Rand, path string) error {
	const header = 20
	content, err := os.ReadFile(path)
	used := len(bytes.TrimRight(content, "\x00"))
	if err != nil || used <= header {
		return err
	}
	if err := os.Truncate(path, int64(header+r.IntN(used-header))); err != nil {
		return err
	}
	return os.Truncate(path, int64(len(content)))
}

// mark is the file STATE of a store.
type mark struct {
	Format   int    `json:"format"`
	State    string `json:"state"`
	Boot     string `json:"boot"`
	Memtable int64  `json:"memtable"`
	Sum      uint32 `json:"sum"`
	Lineage  string `json:"lineage"`
}

func (m mark) sum() uint32 {
	fields := fmt.Appendln(nil, m.Format, m.State, m.Boot, m.Memtable)
	return max(1, crc32.Checksum(fields, crc32.MakeTable(crc32.Castagnoli)))
}

// readMark also returns false for a file that another fault has damaged.
func readMark(path string) (m mark, isOpen bool) {
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	return m, err == nil && m.Sum == m.sum() && m.State == "RUNNING"
}

func (m mark) writeWithOtherBoot(path string) error {
	m.Boot = "before the power loss"
	m.Sum = m.sum()
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o666)
}
