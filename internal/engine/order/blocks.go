package order

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"sync/atomic"
)

const (
	defaultMemory = 16 << 20
	// The blocks that all runs are reading should fit into the CPU's cache together: see run.warm.
	leastBlock, mostBlock = 256, 24 << 10
	leastFile             = 16 << 20
)

var memoryLimit atomic.Int64

// LimitMemory lowers the memory of all queues of the process, so that tests reach the scratch files
// with few records. 0 ends the limit.
func LimitMemory(bytes int) { memoryLimit.Store(int64(bytes)) }

// blocks keeps the full blocks of a queue: in memory while there is room, and else in scratch
// files. These need no recovery, since the topic has their records.
type blocks struct {
	dir               string
	most              int
	inMemory, inFiles int
	files             []*file // the last one is being written
}

// block is in memory, or a part of a file.
type block struct {
	bytes    []byte
	file     *file
	at, size int
	sum      uint32
}

type file struct {
	*os.File
	size, blocks int
	hasName      bool
}

func (b *blocks) memory() int {
	if limit := int(memoryLimit.Load()); limit > 0 {
		return min(b.most, limit)
	}
	return b.most
}

// sizeFor returns the size of a new block. Each run reads one block and writes another, and these
// may take half of the memory.
func (b *blocks) sizeFor(runs, wanted int) int {
	return max(leastBlock, min(wanted, mostBlock, b.memory()/(4*max(runs, 1))))
}

func (b *blocks) put(bytes []byte) (block, error) {
	if b.inMemory <= b.memory() {
		return block{bytes: bytes}, nil
	}
	f, err := b.writable()
	if err == nil {
		_, err = f.Write(bytes)
	}
	if err != nil {
		return block{}, fmt.Errorf("write records that wait for earlier ones to a scratch file: %w; "+
			"nothing is lost: give the disk room for the lag of the repartition topics, and start again", err)
	}
	x := block{file: f, at: f.size, size: len(bytes), sum: crc32.ChecksumIEEE(bytes)}
	f.size += x.size
	f.blocks++
	b.inMemory -= x.size
	b.inFiles += x.size
	return x, nil
}

// writable returns the file for the next block. A single file would grow for as long as the queue
// is never empty.
func (b *blocks) writable() (*file, error) {
	if n := len(b.files); n > 0 && b.files[n-1].size < max(leastFile, b.inFiles/4) {
		return b.files[n-1], nil
	}
	created, err := os.CreateTemp(b.dir, "ordered-*.tmp")
	if err != nil {
		return nil, err
	}
	// Without a name, the file goes with its process. Windows cannot remove an open file.
	f := &file{File: created, hasName: os.Remove(created.Name()) != nil}
	b.files = append(b.files, f)
	return f, nil
}

// take returns the bytes of a block, once.
func (b *blocks) take(x block) ([]byte, error) {
	f := x.file
	if f == nil {
		return x.bytes, nil
	}
	bytes := make([]byte, x.size)
	_, err := f.ReadAt(bytes, int64(x.at))
	if err == nil && crc32.ChecksumIEEE(bytes) != x.sum {
		err = errors.New("wrong checksum; check the disk, and restart the instance")
	}
	if err != nil {
		return nil, fmt.Errorf("read records from the scratch file %s: %w", f.Name(), err)
	}
	b.inFiles -= x.size
	b.inMemory += x.size
	f.blocks--
	if f.blocks == 0 {
		f.remove()
		b.files = slices.DeleteFunc(b.files, func(other *file) bool { return other == f })
	}
	return bytes, nil
}

func (f *file) remove() {
	f.Close()
	if f.hasName {
		os.Remove(f.Name())
	}
}

func (b *blocks) close() {
	for _, f := range b.files {
		f.remove()
	}
	b.files, b.inMemory, b.inFiles = nil, 0, 0
}
