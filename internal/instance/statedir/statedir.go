// Package statedir keeps the folder of an application on the local disk.
//
//	<StateDir>/<application>/LOCK
//	<StateDir>/<application>/process                           an id of this instance, not the pid
//	<StateDir>/<application>/member                            its last member id in the group
//	<StateDir>/<application>/tasks/<folder>_<partition>/       the stores of a task
//	<StateDir>/<application>/tasks/<folder>_<partition>.reach  how complete they are, and their names
//	<StateDir>/<application>/globals/<store>/                  a global table
package statedir

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"unicode"
	"unicode/utf8"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/store/badgerstore"
)

// Err means that the state directory cannot be used.
var Err = errors.New("kolk: state directory")

// Dir is the folder of an application. Without a state directory Dir has a process id and nothing
// else.
type Dir struct {
	path    string // empty without a state directory
	lock    io.Closer
	lockID  lockID
	process string
	folders map[taskKey]string // names of the folders that tasks had at the start
	damages damages
}

// taskKey identifies the stores of a task. folder is that of graph.Sub.
type taskKey struct {
	folder    string
	partition int32
}

// Open locks the folder of an application. It reads or makes the process id, and looks up which
// folders belong to the tasks of the graph. With an empty root nothing is on disk, and the process
// id lasts as long as the process.
func Open(root, application string, g *graph.Graph) (*Dir, error) {
	if root == "" {
		return &Dir{process: newProcessID()}, nil
	}
	d := &Dir{path: filepath.Join(root, application)}
	err := create(d.path)
	if err != nil {
		return nil, fmt.Errorf("%w: create %s: %w; give a folder that this user may write", Err, d.path, err)
	}
	if d.lock, err = badgerstore.Lock(d.path); err != nil {
		return nil, fmt.Errorf("%w: %w", Err, err)
	}
	if err := d.identify(); err != nil {
		d.Close()
		return nil, err
	}
	d.lockID = identifyLock(filepath.Join(d.path, "LOCK"))
	d.findFolders(g)
	return d, nil
}

// Close unlocks the folder.
func (d *Dir) Close() {
	if d.lock != nil {
		d.lock.Close()
		d.lock = nil
	}
}

// Scratch returns the directory for files that do not outlive the process.
func (d *Dir) Scratch() string { return d.path }

// Process returns the id that the instance keeps over restarts. It is not the pid.
func (d *Dir) Process() string { return d.process }

func newProcessID() string {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// identify reads the process id, or makes one. The file is written whole or not at all.
func (d *Dir) identify() error {
	path := filepath.Join(d.path, "process")
	text, err := os.ReadFile(path)
	// Damage that leaves text gives another id, which is as good as a new one.
	id := strings.TrimSpace(string(text))
	if err == nil && id != "" && utf8.ValidString(id) && !strings.ContainsFunc(id, unicode.IsControl) {
		d.process = id
		return nil
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w: read %s: %w", Err, path, err)
	}
	d.process = newProcessID()
	if err := replaceFile(path, []byte(d.process+"\n"), 0o600); err != nil {
		return fmt.Errorf("%w: write %s: %w; is the disk full or read-only?", Err, path, err)
	}
	return nil
}

// replaceFile writes a file whole or not at all. The lock keeps other writers out.
func replaceFile(path string, data []byte, perm os.FileMode) error {
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// findFolders gives the folders on disk to the tasks that have their stores now. A folder keeps its
// name when the graph is edited. If the stores of a folder were divided among several tasks, the
// task with the store that the folder is named after gets the folder.
func (d *Dir) findFolders(g *graph.Graph) {
	subs := make(map[string]*graph.Sub)
	for _, s := range g.Subs {
		for _, decl := range s.Stores {
			subs[decl.Full()] = s
		}
	}
	d.folders = make(map[taskKey]string)
	all, _ := filepath.Glob(filepath.Join(d.path, "tasks", "*.reach"))
	for _, path := range all {
		name, number, _ := strings.CutLast(strings.TrimSuffix(filepath.Base(path), ".reach"), "_")
		partition, err := strconv.ParseInt(number, 10, 32)
		if err != nil {
			continue
		}
		_, stores, _ := d.readReach(name, int32(partition))
		for _, store := range append([]string{name}, stores...) {
			if s := subs[store]; s != nil {
				if at := (taskKey{s.Folder, int32(partition)}); d.folders[at] == "" || name == s.Folder {
					d.folders[at] = name
				}
				break
			}
		}
	}
}

// Folder returns the name of a task's folder, without the partition. A new folder is named after
// the first store of the sub-topology, because the number of the sub-topology may change when the
// graph is edited.
func (d *Dir) Folder(s *graph.Sub, partition int32) string {
	if name, ok := d.folders[taskKey{s.Folder, partition}]; ok {
		return name
	}
	return s.Folder
}

// Task returns the path of a task's folder.
func (d *Dir) Task(folder string, partition int32) string {
	return filepath.Join(d.path, "tasks", fmt.Sprintf("%s_%d", folder, partition))
}

// Global returns the path of a global table's folder.
func (d *Dir) Global(store string) string { return filepath.Join(d.path, "globals", store) }

// SetReach writes the sum of the changelog offsets that the stores of a task have reached, and the
// names of the stores. The group's assignment and the next start use the file as a hint, so a
// failure to write it is ignored.
func (d *Dir) SetReach(folder string, partition int32, reach int64, stores []string) {
	if d.path == "" {
		return
	}
	// There is no sync. After a crash of the machine the hint may be wrong, and a task may be assigned
	// to an instance that does not have its stores.
	lines := append([]string{strconv.FormatInt(reach, 10)}, stores...)
	_ = os.WriteFile(d.Task(folder, partition)+".reach", []byte(strings.Join(lines, "\n")), 0o644)
}

// Reach returns the sum of the changelog offsets that the stores of a task have reached, if the sum
// is known.
func (d *Dir) Reach(folder string, partition int32) (int64, bool) {
	n, _, ok := d.readReach(folder, partition)
	return n, ok
}

func (d *Dir) readReach(folder string, partition int32) (reach int64, stores []string, ok bool) {
	if d.path == "" {
		return 0, nil, false
	}
	text, err := os.ReadFile(d.Task(folder, partition) + ".reach")
	if err != nil {
		return 0, nil, false
	}
	lines := strings.Fields(string(text))
	if len(lines) == 0 {
		return 0, nil, false
	}
	n, err := strconv.ParseInt(lines[0], 10, 64)
	return n, lines[1:], err == nil
}

// OpenError adds the remedy to an error of opening a task or a table, if a limit is the cause.
func OpenError(err error) error {
	remedy := limitRemedy(err)
	switch {
	case remedy == "" || strings.Contains(err.Error(), remedy):
		return err
	case errors.Is(err, Err):
		return fmt.Errorf("%w; %s", err, remedy)
	}
	return DiskError(err)
}

// DiskError adds the remedy to an error of a local store.
func DiskError(err error) error {
	return fmt.Errorf("%w: %w; %s", Err, err,
		cmp.Or(limitRemedy(err), "nothing is lost: remove the folder, and the state is read from the changelog"))
}

// limitRemedy returns "" unless a limit of the system is the cause. Badger keeps only its text.
func limitRemedy(err error) string {
	switch {
	case errors.Is(err, badgerstore.ErrDiskFull):
		return "free space, or give a larger disk: nothing is lost, the state is read from the changelog"
	case strings.Contains(fmt.Sprint(err), syscall.EMFILE.Error()):
		return "nothing is lost: raise the limit of open files (`ulimit -n`, docs/operations.md), and start again"
	case strings.Contains(fmt.Sprint(err), syscall.ENOMEM.Error()):
		return "nothing is lost: the likely cause is vm.max_map_count (docs/operations.md); raise it, and start again"
	}
	return ""
}
