package exactlyonce

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// endLimit is how long the client may repeat EndTxn. Left alone, it would go on until it gets an
// answer. The limit does not grow with Config.Timeout, because a process that stops waits for it.
const endLimit = 10 * time.Second

// end sends EndTxn. After an error the client does not know whether its transaction has ended, and
// refuses to begin or abort one. So every row of the table for EndTxn leads to a new client.
//
// If ctx ends, EndTxn gets stopGrace to be answered, unless a connection has failed.
func (d *Driver) end(ctx context.Context, req request, try kgo.TransactionEndTry) event {
	defer afterGrace(ctx, d.cl.Close)()
	bounded, giveUp := context.WithTimeout(context.WithoutCancel(ctx), endLimit)
	defer giveUp()
	cut, report := context.WithCancelCause(context.Background())
	d.connections.report.Store(&report)
	defer d.connections.report.Store(nil)
	defer context.AfterFunc(ctx, func() { context.AfterFunc(cut, giveUp) })()

	err := d.cl.EndTransaction(bounded, try)
	if err == nil {
		return event{kind: evDone}
	}
	if _, isCode := errors.AsType[*kerr.Error](err); !isCode && bounded.Err() != nil && cut.Err() != nil {
		err = context.Cause(cut) // the client may only say that the time is over
	}
	return failed(req, fmt.Errorf("ending the transaction of %q: %w", d.cfg.TransactionalID, err))
}

// connectionWatch is a hook of the client. It tells end why EndTxn gets no answer.
type connectionWatch struct {
	report atomic.Pointer[context.CancelCauseFunc] // nil unless EndTxn is under way
	client atomic.Pointer[kgo.Client]              // Driver.cl for other goroutines; its Close ends a pause
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (w *connectionWatch) OnBrokerConnect(b kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if w.note(b, err); err == nil {
		return
	}
	select { // a client that needs a producer id from a broker that is down asks again without a pause
	case <-time.After(backoff(1)):
	case <-w.client.Load().Context().Done():
	}
}

// OnNewClient implements kgo.HookNewClient.
func (w *connectionWatch) OnNewClient(cl *kgo.Client) { w.client.Store(cl) }

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (w *connectionWatch) OnBrokerE2E(b kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	if kmsg.Key(key) == kmsg.EndTxn {
		w.note(b, e.Err())
	}
}

func (w *connectionWatch) note(b kgo.BrokerMetadata, err error) {
	if report := w.report.Load(); report != nil && err != nil {
		(*report)(fmt.Errorf("no answer from broker %s:%d: %w", b.Host, b.Port, err))
	}
}
