package apptest

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// LimitFetches makes the broker refuse a fetch that allows a response of more than maxBytes.
func (w *World) LimitFetches(maxBytes int32) {
	w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.InvalidRequest, Count: -1,
		When: func(req kmsg.Request) bool { return req.(*kmsg.FetchRequest).MaxBytes > maxBytes }})
}

// Lacking is an option of Run. The broker has the requests of Kafka 3.7, except the given ones.
func Lacking(keys ...kmsg.Key) kfake.Opt {
	versions := kversion.V3_7_0()
	for _, key := range keys {
		versions.SetMaxKeyVersion(key.Int16(), -1)
	}
	return kfake.MaxVersions(versions)
}
