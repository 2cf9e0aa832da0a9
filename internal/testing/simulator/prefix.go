//go:build scenarios

package simulator

import (
	"context"
	"net"
	"reflect"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// prefixed lets histories share brokers, although their topics have the same names. Its clients see
// only the topics that begin with the prefix, and see them without it.
func prefixed(dial apptest.Dialer, prefix string) apptest.Dialer {
	return func(ctx context.Context, kind, addr string) (net.Conn, error) {
		inner, err := dial(ctx, kind, addr)
		if err != nil {
			return nil, err
		}
		return &prefixedConn{Conn: inner, prefix: prefix}, nil
	}
}

type prefixedConn struct {
	net.Conn
	prefix string
	unread []byte // the rest of a response

	mu    sync.Mutex
	asked []header
}

// Write gets one whole request.
func (c *prefixedConn) Write(frame []byte) (int, error) {
	c.mu.Lock()
	c.asked = append(c.asked, headerOf(frame))
	c.mu.Unlock()
	q, head, err := decodeRequest(frame)
	if err != nil {
		return 0, err
	}
	rename(reflect.ValueOf(q).Elem(), func(topic string) (string, bool) { return c.prefix + topic, true })
	if _, err := c.Conn.Write(encode(head, q)); err != nil {
		return 0, err
	}
	return len(frame), nil
}

func (c *prefixedConn) Read(b []byte) (n int, err error) {
	if len(c.unread) == 0 {
		if c.unread, err = c.response(); err != nil {
			return 0, err
		}
	}
	n = copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *prefixedConn) response() ([]byte, error) {
	frame, err := readFrame(c.Conn, nil)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	h := c.asked[0]
	c.asked = c.asked[1:]
	c.mu.Unlock()
	if h.key == kmsg.ApiVersions {
		return frame, nil
	}
	resp, head, err := h.decodeResponse(frame)
	if err != nil {
		return nil, err
	}
	rename(reflect.ValueOf(resp).Elem(), func(topic string) (string, bool) { return strings.CutPrefix(topic, c.prefix) })
	return encode(head, resp), nil
}

// rename changes the names of topics in a part of a message. It reports whether change has accepted
// the part's own topic, and removes the elements of lists for which it has not.
func rename(part reflect.Value, change func(string) (string, bool)) (isKept bool) {
	isKept = true
	for f, v := range part.Fields() {
		switch {
		case f.Name == "Topic" || f.Name == "ResourceName" && isOfTopic(part):
			if v = reflect.Indirect(v); v.IsValid() && v.String() != "" { // else the topic goes by its id
				name, ok := change(v.String())
				v.SetString(name)
				isKept = ok
			}
		case v.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct && v.Len() > 0:
			n := 0
			for _, element := range v.Seq2() {
				if rename(element, change) {
					v.Index(n).Set(element)
					n++
				}
			}
			v.SetLen(n)
		}
	}
	return isKept
}

func isOfTopic(resource reflect.Value) bool {
	kind := resource.FieldByName("ResourceType")
	return kind.IsValid() && kind.Interface() == kmsg.ConfigResourceTypeTopic
}
