//go:build scenarios

package simulator

import (
	"encoding/binary"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A frame is a request or a response on the wire, with its size and its header.

// readFrame reads a frame into a buffer.
func readFrame(r io.Reader, frame []byte) ([]byte, error) {
	frame = slices.Grow(frame[:0], 512)[:4]
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, err
	}
	size := int(binary.BigEndian.Uint32(frame))
	frame = slices.Grow(frame, size)[:4+size]
	_, err := io.ReadFull(r, frame[4:])
	return frame, err
}

// header says how a request, and the response to it, are encoded.
type header struct {
	key     kmsg.Key
	version int16
}

func headerOf(request []byte) header {
	return header{kmsg.Key(binary.BigEndian.Uint16(request[4:])), int16(binary.BigEndian.Uint16(request[6:]))}
}

// message is a request or a response.
type message interface {
	SetVersion(int16)
	IsFlexible() bool
	ReadFrom([]byte) error
	AppendTo([]byte) []byte
}

// decodeRequest returns the request of a frame, and the bytes before it.
func decodeRequest(frame []byte) (q kmsg.Request, head []byte, err error) {
	h, r := headerOf(frame), kbin.Reader{Src: frame[12:]}
	r.NullableString() // the client's id
	q = h.key.Request()
	head, err = h.decode(q, frame, r)
	return q, head, err
}

// decodeResponse does the same for a response. That to ApiVersions has another header.
func (h header) decodeResponse(frame []byte) (resp kmsg.Response, head []byte, err error) {
	resp = h.key.Response()
	head, err = h.decode(resp, frame, kbin.Reader{Src: frame[8:]})
	return resp, head, err
}

func (h header) decode(m message, frame []byte, r kbin.Reader) (head []byte, err error) {
	if m.SetVersion(h.version); m.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	return frame[:len(frame)-len(r.Src)], m.ReadFrom(r.Src)
}

// encode returns a new frame.
func encode(head []byte, m message) []byte {
	frame := m.AppendTo(slices.Clone(head))
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	return frame
}
