package diskimage

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func TestDescriptionWithEndlessListsTakesLittleMemory(t *testing.T) {
	text := []byte(`{"format":1,"databases":[` + strings.Repeat("{},", 2<<20) + `{}]}`)
	head := binary.BigEndian.AppendUint32(nil, uint32(len(text)))
	stream := append(binary.BigEndian.AppendUint32(head, crc32.ChecksumIEEE(text)), text...)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := ReadDescription(bytes.NewReader(stream))
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; err == nil || n > 2*uint64(len(text)) {
		t.Errorf("%d bytes allocate %d, and the error is %v", len(text), n, err)
	}
}

func TestDatabaseWithoutTablesIsRejected(t *testing.T) {
	d := Description{Format: Format, Databases: []Database{{Tables: []Table{{ID: 1, Size: 1}}}, {Born: 1}}}
	_, err := ReadDescription(bytes.NewReader(d.Encode()))
	if err == nil || !strings.Contains(err.Error(), "without tables") {
		t.Errorf("the error is %v", err)
	}
}

func TestTasksAndGlobalTablesFreeSpaceForEachOther(t *testing.T) {
	root := t.TempDir()
	var freed []string
	for _, name := range []string{"app/tasks/counts_0", "app/globals/rates", "other/tasks/counts_0"} {
		dir := filepath.Join(root, name)
		Register(dir, func() { freed = append(freed, name) })
		defer Unregister(dir)
	}
	FreeSpace(filepath.Join(root, "app/tasks/counts_1"), func() bool { return true })
	slices.Sort(freed)
	if want := []string{"app/globals/rates", "app/tasks/counts_0"}; !slices.Equal(freed, want) {
		t.Errorf("the images of %q were released, want %q", freed, want)
	}
}
