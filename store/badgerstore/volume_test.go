//go:build linux || darwin

package badgerstore

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"syscall"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"google.golang.org/protobuf/proto"
)

// volume tracks which content and which directory entries of a store are synced. It sees the syncs
// of this package through fakeSync. It infers Badger's: the table and the manifest at a flush, the
// key registry, and the directory at a close.
type volume struct {
	root string

	mu     sync.Mutex
	inodes map[uint64]*inode
	tables map[string]*inode // those that this package has written, by path
}

// inode is a file or a directory as of its last sync.
type inode struct {
	file    *os.File // stays open, so that no other file gets its number
	isDir   bool
	content []byte
	entries map[string]*inode
}

// files has the content of files by relative path. That of a directory is nil.
type files map[string][]byte

// newVolume takes all that is in root for synced.
func newVolume(root string) *volume {
	v := &volume{root: root, inodes: map[uint64]*inode{}, tables: map[string]*inode{}}
	_ = filepath.WalkDir(root, func(path string, _ os.DirEntry, _ error) error { v.store(path); return nil })
	return v
}

func (v *volume) close() {
	for _, n := range v.inodes {
		n.file.Close()
	}
}

// find returns nil if there is no such file.
func (v *volume) find(path string) *inode {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	info, _ := f.Stat()
	number := info.Sys().(*syscall.Stat_t).Ino
	if v.inodes[number] == nil {
		v.inodes[number] = &inode{file: f, isDir: info.IsDir()}
	} else {
		f.Close()
	}
	return v.inodes[number]
}

func (v *volume) list(dir string) map[string]*inode {
	all := map[string]*inode{}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		isNeeded := e.Name() != discardsName && e.Name() != lockName
		if n := v.find(filepath.Join(dir, e.Name())); n != nil && isNeeded {
			all[e.Name()] = n
		}
	}
	return all
}

func (n *inode) read() []byte {
	info, _ := n.file.Stat()
	size := info.Size()
	if filepath.Ext(n.file.Name()) == ".vlog" { // it has no values
		size = min(size, valueLogHeader)
	}
	b := make([]byte, size)
	read, _ := n.file.ReadAt(b, 0)
	return b[:read]
}

func (v *volume) store(path string) {
	if n := v.find(path); n != nil && n.isDir {
		n.entries = v.list(path)
	} else if n != nil {
		n.content = n.read()
	}
}

// sync notes a sync of this package. With isOmitted, it has no effect on the disk.
func (v *volume) sync(path string, isOmitted bool) {
	if filepath.Ext(path) == ".sst" {
		v.tables[path] = v.find(path)
	}
	if isOmitted {
		return
	}
	v.store(path)
	dir := filepath.Dir(path)
	logs, _ := filesOf(dir, ".mem")
	if isClosed := filepath.Base(path) == endsName && len(logs) == 0; isClosed {
		values, _ := filesOf(dir, ".vlog")
		for _, path := range append(values, dir) {
			v.store(path)
		}
	}
}

func (v *volume) isFlushedTable(path string) bool {
	now := v.find(path)
	hasReusedID := now != nil && now != v.tables[path]
	return v.tables[path] == nil || hasReusedID
}

// synced returns the part of a file that is certain to be on disk.
func (v *volume) synced(path string, n *inode, now []byte) []byte {
	switch name := filepath.Base(path); {
	case name == badger.KeyRegistryFileName:
		return now
	case filepath.Ext(name) == ".sst" && n.content == nil && v.isFlushedTable(path):
		return now
	case name != badger.ManifestFilename:
		return n.content
	}
	synced := n.content
	for at := max(len(synced), len(manifestHead)); at+8 <= len(now); {
		end := min(len(now), at+8+int(binary.BigEndian.Uint32(now[at:])))
		var set pb.ManifestChangeSet
		_ = proto.Unmarshal(now[at+8:end], &set)
		isFlush := len(set.Changes) == 1 && set.Changes[0].Op == pb.ManifestChange_CREATE &&
			at > len(manifestHead) && v.isFlushedTable(table.NewFilename(set.Changes[0].Id, filepath.Dir(path)))
		if isFlush || len(set.Changes) == 0 { // a new manifest has an empty set
			synced = now[:end]
		}
		at = end
	}
	return synced
}

// crash returns what a power loss could leave now.
func (v *volume) crash(seed uint64) files {
	// Badger's goroutines keep running. The result is of one moment if nothing has changed meanwhile.
	for {
		before := v.survivors(&loss{Rand: rand.New(rand.NewPCG(0, 0))})
		r := rand.New(rand.NewPCG(seed, 0))
		left := v.survivors(&loss{r, []float64{0.03, 0.15, 0.5, 1}[r.IntN(4)], r.IntN(3) == 0})
		if reflect.DeepEqual(before, v.survivors(&loss{Rand: r})) {
			return left
		}
	}
}

// loss decides what happens to each directory entry, file size and page that is not synced.
type loss struct {
	*rand.Rand
	chance  float64
	garbles bool
}

func (l *loss) hits() bool { return l.Float64() < l.chance }

func (l *loss) mix(synced, now []byte) []byte {
	if l.chance == 0 {
		return now
	}
	if l.hits() {
		return append([]byte{}, synced...)
	}
	const page = 4096
	old := make([]byte, len(now))
	copy(old, synced)
	for at := 0; at < len(now); at += page {
		end := min(at+page, len(now))
		if bytes.Equal(old[at:end], now[at:end]) || !l.hits() {
			continue
		}
		for i := at; i < end; i++ {
			if !l.garbles {
				now[i] = old[i]
			} else if now[i] != old[i] && l.IntN(8) == 0 {
				now[i] ^= 1 << l.IntN(7)
			}
		}
	}
	return now
}

func (v *volume) survivors(l *loss) files {
	left := files{}
	var walk func(name string, n *inode)
	walk = func(name string, n *inode) {
		path := filepath.Join(v.root, name)
		if !n.isDir {
			now := n.read()
			left[name] = l.mix(v.synced(path, n, now), now)
			return
		}
		left[name] = nil
		var now map[string]*inode
		if v.find(path) == n {
			now = v.list(path)
		}
		names := slices.AppendSeq(slices.Collect(maps.Keys(now)), maps.Keys(n.entries))
		slices.Sort(names)
		for _, entry := range slices.Compact(names) {
			child := now[entry]
			if l.hits() {
				child = n.entries[entry]
			}
			if child != nil {
				walk(filepath.Join(name, entry), child)
			}
		}
	}
	walk(".", v.find(v.root))
	return left
}

func (f files) writeTo(root string) (err error) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if f[name] == nil {
			err = os.MkdirAll(filepath.Join(root, name), 0o777)
		} else {
			err = os.WriteFile(filepath.Join(root, name), f[name], 0o666)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
