package badgerstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4/y"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// inValueLog is Badger's flag of a row that has only the place of its value: the number of a file,
// a length and an offset.
const inValueLog = 2

// errLost means that a value is not where its row says.
var errLost = errors.New("a value in the value log cannot be read, or has a wrong checksum")

func valueLogPath(dir string, file uint32) string {
	return filepath.Join(dir, fmt.Sprintf("%06d.vlog", file))
}

// appendLogged appends the value of a key from a place in the value log.
func (x *readTxn) appendLogged(dst, key, place []byte) ([]byte, error) {
	if len(place) != 12 {
		return dst, errLost
	}
	size, at := int(binary.NativeEndian.Uint32(place[4:])), int64(binary.NativeEndian.Uint32(place[8:]))
	f, err := os.Open(valueLogPath(x.g.options.Dir, binary.NativeEndian.Uint32(place)))
	if err != nil { // each system has its own error for a file that is being removed
		return dst, fmt.Errorf("%w: %w", errLost, err)
	}
	defer f.Close()
	grown := slices.Grow(dst, size)
	entry := grown[len(dst):][:size]
	n, err := f.ReadAt(entry, at)
	if err != nil && err != io.EOF {
		return dst, err
	}
	name, value, _, ok := cutEntry(entry[:n])
	if !ok || !bytes.Equal(y.ParseKey(name), key) {
		return dst, errLost
	}
	return append(grown, value...), nil
}

// valueOf returns the value of a row that a scan has found.
func (x *readTxn) valueOf(r *sst.Row) ([]byte, error) {
	if r.Meta&inValueLog == 0 {
		return r.Value, nil
	}
	value, err := x.appendLogged(nil, r.Key, r.Value)
	if errors.Is(err, errLost) { // Badger may have moved it since
		if value, ok, err := get(x, r.Key, nil); ok || err != nil {
			return value, err
		}
	}
	return value, err
}
