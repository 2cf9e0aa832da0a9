// Package copying interrupts copies of stores between instances. Its tests are those of whole
// applications with HTTP.CopyStores.
package copying

import (
	"bytes"
	"io"
	"net/http"

	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

// Interrupt calls fault when the receiver has read a share of the tables in a response, from 0 to
// below 1. fault may change the next byte, wait, or fail the read. Other responses stay as they
// are.
func Interrupt(resp *http.Response, share float64, fault func(next *byte) error) {
	if resp.StatusCode != http.StatusOK {
		return
	}
	head := new(bytes.Buffer)
	parts := []io.Reader{head}
	if d, err := diskimage.ReadDescription(io.TeeReader(resp.Body, head)); err == nil {
		parts = append(parts, io.LimitReader(resp.Body, int64(share*float64(d.Size()))), faultyByte{resp.Body, fault})
	}
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(append(parts, resp.Body)...), resp.Body}
}

// faultyByte is a reader of one byte.
type faultyByte struct {
	from  io.Reader
	fault func(*byte) error
}

// Read implements io.Reader.
func (f faultyByte) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	if _, err := io.ReadFull(f.from, b[:1]); err != nil {
		return 0, err
	}
	if err := f.fault(&b[0]); err != nil {
		return 0, err
	}
	return 1, io.EOF
}
