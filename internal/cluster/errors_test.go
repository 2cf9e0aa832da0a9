//go:build scenarios

package cluster

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestIsTemporary(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	for _, c := range []struct {
		err  error
		want bool
	}{
		{io.EOF, true},
		{refused, true},
		{&kgo.ErrFirstReadEOF{}, true},
		{fmt.Errorf("read: %w", io.ErrClosedPipe), true},
		{kerr.CoordinatorNotAvailable, true},
		{errors.Join(fmt.Errorf("ends of changelogs: %w", io.EOF)), true},
		{kerr.GroupAuthorizationFailed, false},
		{&changelog.TopicError{Topic: "words"}, false},
		{errors.Join(&changelog.TopicError{Topic: "words"}, kerr.UnknownTopicOrPartition), false},
		{upgrade.ErrMovedOffsets, false},
	} {
		if got := IsTemporary(c.err); got != c.want {
			t.Errorf("%v is temporary: %v", c.err, got)
		}
	}
}

// A broker that restarts while an instance starts does not end it.
func TestRetryWhileErrorsAreTemporary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Cluster{Config: Config{Log: slog.New(slog.DiscardHandler)}}
		calls := 0
		err := c.Retry(t.Context(), "offsets", func() error {
			if calls++; calls < 5 {
				return io.EOF
			}
			return nil
		})
		if err != nil || calls != 5 {
			t.Errorf("%d calls, %v", calls, err)
		}
		if err := c.Retry(t.Context(), "offsets", func() error { return io.EOF }); !errors.Is(err, io.EOF) {
			t.Errorf("an outage that does not pass: %v", err)
		}
		if err := c.Retry(t.Context(), "offsets", func() error { return upgrade.ErrMovedOffsets }); !errors.Is(err,
			upgrade.ErrMovedOffsets) {
			t.Errorf("an error that does not pass: %v", err)
		}
	})
}
