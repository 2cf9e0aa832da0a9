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

const placeSize = 12

// errLost means that a value is not where its row says.
var errLost = errors.New("a value in the value log cannot be read, or has a wrong checksum")

func valueLogPath(dir string, file uint32) string {
	return filepath.Join(dir, fmt.Sprintf("%06d.vlog", file))
}

// appendLogged appends the value of a key from a place in the value log.
func (x *readTxn) appendLogged(dst, key, place []byte) ([]byte, error) {
	if len(place) != placeSize {
		return dst, errLost
	}
	size, at := int(binary.NativeEndian.Uint32(place[4:])), int64(binary.NativeEndian.Uint32(place[8:]))
	f, err := os.Open(valueLogPath(x.g.options.Dir, binary.NativeEndian.Uint32(place)))
	if err != nil {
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
	return x.appendLogged(nil, r.Key, r.Value)
}

// valueLogHeader is the size of the header of a value log file, in bytes.
const valueLogHeader = 20

// hasValues reports whether the value log in dir has any values. A value log file without values
// ends after its header, or has only zeros there.
func hasValues(dir string) (bool, error) {
	files, err := filesOf(dir, ".vlog")
	if err != nil {
		return false, fmt.Errorf("look for values: %w", err)
	}
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			return false, fmt.Errorf("look for values: %w", err)
		}
		var first [32]byte
		_, err = f.ReadAt(first[:], valueLogHeader)
		if errors.Is(err, io.EOF) {
			err = nil
		}
		err = errors.Join(err, f.Close())
		if err != nil {
			return false, fmt.Errorf("look for values in %s: %w", name, err)
		}
		if first != [32]byte{} {
			return true, nil
		}
	}
	return false, nil
}
