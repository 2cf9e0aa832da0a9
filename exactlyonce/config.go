package exactlyonce

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Guarantee says what a commit promises.
type Guarantee uint8

const (
	// ExactlyOnce commits input offsets, state changes and output in one transaction. It is the
	// zero value.
	ExactlyOnce Guarantee = iota
	// AtLeastOnce writes changes and output first, and commits the offsets afterwards. After a
	// crash in between, records are processed again.
	AtLeastOnce
)

// String returns "exactly-once" or "at-least-once".
func (g Guarantee) String() string {
	if g == AtLeastOnce {
		return "at-least-once"
	}
	return "exactly-once"
}

// Config has the options of Open. A field is required unless its comment says what zero or nil
// means.
type Config struct {
	Group           string
	InstanceID      string    // group.instance.id of a static member; zero: a dynamic member
	TransactionalID string    // required for ExactlyOnce: unique among running workers, the same after a restart
	Guarantee       Guarantee // zero: ExactlyOnce
	// Timeout is the transaction timeout. It also limits how long one request is retried. Zero
	// means 10 s.
	Timeout time.Duration
	// GenerationWait is how long a refused commit waits for a new generation before the outcome is
	// Refused. Zero means 1 s.
	GenerationWait time.Duration

	// Client has the options of the worker's client: seed brokers, client id, security, logger, and
	// those of its consumer. They override this package's defaults for producing. They cannot
	// override the partitioner, the acknowledgements, the transaction options and the maximum
	// versions.
	Client []kgo.Opt

	// Identity is the guard of every commit. It returns the member id and generation under which
	// the worker holds its tasks. It must return false from the moment the member id changes or the
	// membership is lost, until the tasks are opened again. At-least-once, it is also called from
	// another goroutine during a flush. Nil means that offsets are committed without a member,
	// which only works if the group has no members.
	Identity func() (Identity, bool)

	// TopicID returns the id of an input topic. The newest versions of the offset requests name
	// topics by id, so a commit notices that a topic was deleted and created again. Nil means that
	// older versions are used, which name topics by name.
	TopicID func(topic string) [16]byte

	// MayVanish reports whether an input topic may be deleted or denied without harm. If the
	// group refuses its offset for this reason, a transaction is aborted. Without a transaction, the
	// other offsets are committed. Each commit must also have an offset of a topic that stays. Nil
	// means that all topics stay.
	MayVanish func(topic string) bool

	Logger *slog.Logger // nil: nothing is logged

	// Amend gets the result of Participant.Offsets when all records of a commit are acknowledged, and
	// returns the offsets to commit. So their metadata can say where the records were written. It is
	// called at most once in a cycle, and may be nil.
	Amend func([]Offset) []Offset
	// WasCommitted is called if EndTxn has failed and the group's offsets do not show the commit. A
	// coordinator can answer with old offsets, so it may look for other proof, such as a record of
	// the transaction that can be read as committed. Nil means that the offsets decide.
	WasCommitted func(context.Context) bool
	// BeforeEnd is called once the group has accepted the offsets of a transaction, before EndTxn
	// commits it. It can wait for a request that Participant.Stage has started, which then overlaps
	// with TxnOffsetCommit. It must not call the driver. If its context has ended when it returns, the
	// transaction is aborted. It may be nil.
	BeforeEnd func(context.Context)
}

func (c *Config) validate() error {
	var faults []error
	if c.Group == "" {
		faults = append(faults, errors.New("Config.Group is empty"))
	}
	if c.Guarantee == ExactlyOnce && c.TransactionalID == "" {
		faults = append(faults, errors.New("Config.TransactionalID is empty; exactly-once needs one for each worker"))
	}
	if c.Guarantee > AtLeastOnce {
		faults = append(faults, fmt.Errorf("Guarantee %d is unknown", c.Guarantee))
	}
	if c.Timeout < 0 || c.GenerationWait < 0 {
		faults = append(faults, errors.New("Config.Timeout or Config.GenerationWait is negative"))
	}
	if len(faults) > 0 {
		return fmt.Errorf("exactlyonce: %w", errors.Join(faults...))
	}
	if c.Timeout == 0 {
		c.Timeout = 10 * time.Second
	}
	if c.GenerationWait == 0 {
		c.GenerationWait = time.Second
	}
	if c.Identity == nil {
		c.Identity = func() (Identity, bool) { return Identity{Generation: -1}, true }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}
