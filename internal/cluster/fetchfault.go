package cluster

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
)

// FetchFault is what the error of a polled partition means.
type FetchFault int

// The faults of a fetch.
const (
	FetchEnded      FetchFault = iota // only the poll has ended; nothing is wrong
	FetchLostData                     // the broker has lost records, and the client reads on
	FetchOutOfRange                   // the offset does not exist
	FetchGone                         // the topic does not exist
	FetchDenied                       // the client may not read the topic
	FetchRepeated                     // any other error; the client tries again
)

// JudgeFetch says what the error of a polled partition means. loss is set for FetchLostData.
func JudgeFetch(err error) (fault FetchFault, loss *kgo.ErrDataLoss) {
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, kgo.ErrClientClosed):
		return FetchEnded, nil
	case errors.As(err, &loss):
		return FetchLostData, loss
	case IsOutOfRange(err):
		return FetchOutOfRange, nil
	case IsGone(err):
		return FetchGone, nil
	case IsDenied(err):
		return FetchDenied, nil
	}
	return FetchRepeated, nil
}
