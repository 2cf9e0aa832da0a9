//go:build scenarios

package cluster

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func TestRefusedLoginEndsTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net kfake.VirtualNetwork
		fake := kfake.MustCluster(kfake.NumBrokers(1), kfake.ListenFn(net.Listen), kfake.SeedTopics(1, "words", "totals"),
			kfake.EnableSASL(), kfake.Superuser("PLAIN", "app", "secret"))
		defer fake.Close()
		refusals := 0
		fake.ControlKey(int16(kmsg.SASLAuthenticate), func(req kmsg.Request) (kmsg.Response, error, bool) {
			fake.KeepControl()
			resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
			resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
			refusals++
			return resp, nil, refusals <= loginAttempts+2
		})
		cfg := config(t, fake.ListenAddrs())
		cfg.Kafka = []kgo.Opt{kgo.Dialer(net.DialContext), kgo.SASL(plain.Auth{User: "app", Pass: "secret"}.AsMechanism())}
		_, err := Open(t.Context(), cfg)
		if !errors.Is(err, ErrUnreachable) || !errors.Is(err, kerr.SaslAuthenticationFailed) ||
			!strings.Contains(err.Error(), "credentials") {
			t.Fatal(err)
		}
		c, err := Open(t.Context(), cfg) // two refusals are left
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
	})
}
