package badgerstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/klauspost/compress/snappy"
)

// tableSums checks the parts of one of Badger's tables. A table has blocks of rows and an index,
// each with a checksum. A read uses only a few bytes of the index, so its entries and its Bloom
// filter get checksums of their own here: about 2 bytes of memory for each KiB of the table.
//
// The methods panic on damage, as flatbuffers and memory maps do. Call them within guarded.
type tableSums struct {
	name    string
	data    []byte // the mapped file
	index   *fb.TableIndex
	head    indexHead
	entries []uint32 // by block: of its first key, offset and length
	filter  []uint32 // of each filterChunk
	// compressed has the checksums of compressed blocks that were found right. Badger's checksum is
	// that of the decompressed block. It is nil if the table is not compressed.
	compressed []atomic.Uint32
	round      atomic.Int64 // see guard.round
}

// indexHead is what Badger reads of an index whatever the key is.
type indexHead struct {
	blocks, filter int
	stale          uint32
	probes         byte
}

const filterChunk = 128

func checksum(b []byte) uint32 { return crc32.Checksum(b, y.CastagnoliCrcTable) }

// cutLast cuts off a part that is followed by its length. It returns nothing if the length is
// wrong.
func cutLast(b []byte) (rest, part []byte) {
	n := int64(len(b)) - 4
	if n < 0 || int64(binary.BigEndian.Uint32(b[n:])) > n {
		return nil, nil
	}
	at := n - int64(binary.BigEndian.Uint32(b[n:]))
	return b[:at], b[at:n]
}

// hasSum reports whether sum is the pb.Checksum of content.
func hasSum(content, sum []byte) bool {
	want := make([]byte, 0, 8)
	if n := checksum(content); n != 0 {
		want = binary.AppendUvarint(append(want, 2<<3), uint64(n))
	}
	return len(content) > 0 && bytes.Equal(sum, want)
}

func newTableSums(name string, data []byte, c options.CompressionType) *tableSums {
	t := &tableSums{name: name, data: data}
	t.index = fb.GetRootAsTableIndex(t.checkIndex(), 0)
	t.head, _ = t.readHead()
	t.entries = make([]uint32, t.head.blocks)
	for i := range t.entries {
		_, _, t.entries[i] = t.readEntry(i)
	}
	for chunk := range slices.Chunk(t.index.BloomFilterBytes(), filterChunk) {
		t.filter = append(t.filter, checksum(chunk))
	}
	if c != options.None {
		t.compressed = make([]atomic.Uint32, t.head.blocks)
	}
	return t
}

func (t *tableSums) must(ok bool, part string) {
	if !ok {
		panic(fmt.Errorf("%s of table %s has a wrong checksum", part, t.name))
	}
}

// checkIndex checks the whole index and returns it.
func (t *tableSums) checkIndex() []byte {
	rest, sum := cutLast(t.data)
	_, index := cutLast(rest)
	t.must(hasSum(index, sum), "the index")
	return index
}

func (t *tableSums) readHead() (h indexHead, filter []byte) {
	filter = t.index.BloomFilterBytes()
	h = indexHead{blocks: t.index.OffsetsLength(), filter: len(filter), stale: t.index.StaleDataSize()}
	if len(filter) > 0 {
		h.probes = filter[len(filter)-1]
	}
	return h, filter
}

// checkHead must come before Badger uses the table: Badger exits if an index has no entries.
func (t *tableSums) checkHead() (filter []byte) {
	h, filter := t.readHead()
	t.must(h == t.head, "the index")
	return filter
}

// mayHave asks the Bloom filter as y.Filter does. A wrong yes does no harm, so only the bit that
// says no is checked.
func (t *tableSums) mayHave(hash uint32) bool {
	filter := t.checkHead()
	step := hash>>17 | hash<<15
	for range t.head.probes {
		bit := hash % uint32(8*(len(filter)-1))
		if filter[bit/8]&(1<<(bit%8)) == 0 {
			i := int(bit / 8 / filterChunk)
			t.must(checksum(filter[i*filterChunk:min((i+1)*filterChunk, len(filter))]) == t.filter[i], "the Bloom filter")
			return false
		}
		hash += step
	}
	return true
}

func (t *tableSums) readEntry(i int) (key, block []byte, sum uint32) {
	var e fb.BlockOffset
	t.index.Offsets(&e, i)
	key, at, n := e.KeyBytes(), e.Offset(), e.Len()
	return key, t.data[at:][:n], crc32.Update(at, y.CastagnoliCrcTable, key) + n
}

// entry checks an entry of the index. It returns the block, and its first key with the version.
func (t *tableSums) entry(i int) (key, block []byte) {
	key, block, sum := t.readEntry(i)
	t.must(sum == t.entries[i], "the index")
	return key, block
}

// search returns how many blocks begin at or before a key with a version, and the first key of the
// next block, if any. It takes the steps that Badger takes. If the entries on both sides of the
// result are right, the others did no harm. The caller checks the entry before.
func (t *tableSums) search(key []byte) (n int, next []byte) {
	var e fb.BlockOffset
	n = sort.Search(t.head.blocks, func(i int) bool {
		t.index.Offsets(&e, i)
		return y.CompareKeys(e.KeyBytes(), key) > 0
	})
	if n < t.head.blocks {
		next, _ = t.entry(n)
	}
	return n, next
}

// checkGet checks the blocks that may have the row of a key as of a version: the block in which the
// search ends, and the next one if it begins with an older row of the key.
func (t *tableSums) checkGet(key []byte) {
	n, next := t.search(key)
	if n > 0 {
		t.checkBlock(n - 1)
	}
	if y.SameKey(next, key) {
		t.checkBlock(n)
	}
}

var blockBuffers = sync.Pool{New: func() any { return new([16 << 10]byte) }}

func (t *tableSums) checkBlock(i int) {
	_, block := t.entry(i)
	if t.compressed == nil {
		t.must(hasSum(cutLast(block)), "a block")
		return
	}
	sum := checksum(block)
	if sum != 0 && sum == t.compressed[i].Load() {
		return
	}
	// Snappy does not shrink anything to a 32nd. A wrong length must not allocate gigabytes.
	n, err := snappy.DecodedLen(block)
	t.must(err == nil && n/32 <= len(block), "a block")
	buffer := blockBuffers.Get().(*[16 << 10]byte)
	defer blockBuffers.Put(buffer)
	block, err = snappy.Decode(buffer[:], block)
	t.must(err == nil && hasSum(cutLast(block)), "a block")
	t.compressed[i].Store(sum)
}

func (t *tableSums) checkAll() {
	t.checkIndex()
	for i := range t.entries {
		t.checkBlock(i)
	}
}
