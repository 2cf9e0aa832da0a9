package avro_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
)

// changedTypes has two types that differ from the versions in happenings.
type changedTypes struct {
	Lost   *fieldless `avro:",type-alias=com.example.Lost"`
	Closed *opened    `avro:",type-alias=com.example.Closed"`
}

type fieldless struct{}

func registering() (serde.Serde[changedTypes], *srfake.Registry) {
	reg, fake := happenings("")
	return avro.OneOf[changedTypes](reg, registry.ByRecord(), registry.AutoRegister()), fake
}

func isRegistration(r *http.Request) bool {
	return r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, "/subjects/") &&
		strings.HasSuffix(r.URL.Path, "/versions")
}

func TestOutputOfOneOfAddsAVersionAtTheFirstRecordOfItsType(t *testing.T) {
	s, fake := registering()
	out, v := bind(t, s, writesT), changedTypes{Closed: &opened{"a", "bonn"}}
	if _, ok := fake.GetSchema("com.example.Closed", 2); ok {
		t.Error("the start has added a version")
	}
	got := encode(t, out, v)
	added, _ := fake.GetSchema("com.example.Closed", 2)
	if want := withID(byte(added.ID), "a", "bonn"); added.ID == 0 || string(got) != string(want) {
		t.Errorf("wrote %q, want %q", got, want)
	}
	if got, ok := fake.GetSchema("com.example.Lost", 2); ok {
		t.Errorf("the subject of a type that is never written has got %s", got.Schema.Schema)
	}
	fake.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		t.Errorf("the second record asks for %s", r.URL)
		return false
	})
	encode(t, out, v)
}

func TestStartRefusesATypeOfOneOfThatItsSubjectWouldRefuse(t *testing.T) {
	s, fake := registering()
	fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		isCheck := r.URL.Path == "/compatibility/subjects/com.example.Lost/versions"
		if isCheck {
			fmt.Fprint(w, `{"is_compatible": false, "messages": ["id is gone"]}`)
		}
		return isCheck
	})
	failsWith(t, "id is gone")(serde.Bind(t.Context(), s, writesT))
	failsWith(t, "id is gone")(serde.Bind(usertopic.DryRun(t.Context()), s, writesT))
}

func TestOneOfStartsIfTheRegistryDoesNotCheckCompatibility(t *testing.T) {
	for _, status := range []int{401, 403, 404, 405, 501} {
		s, fake := registering()
		fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
			isCheck := strings.HasPrefix(r.URL.Path, "/compatibility/")
			if isCheck {
				w.WriteHeader(status)
			}
			return isCheck
		})
		out, v := bind(t, s, writesT), changedTypes{Closed: &opened{"a", "bonn"}}
		decodesTo(t, out, encode(t, out, v), v)
	}
}

func TestFirstRecordOfATypeWaitsUntilItIsRegistered(t *testing.T) {
	for name, fail := range map[string]func(http.ResponseWriter){
		"down":    func(w http.ResponseWriter) { w.WriteHeader(http.StatusServiceUnavailable) },
		"refused": func(w http.ResponseWriter) { w.WriteHeader(http.StatusConflict) },
		"panic":   func(http.ResponseWriter) { panic("of the transport") },
	} {
		s, fake := registering()
		out, v := bind(t, s, writesT), changedTypes{Closed: &opened{"a", "bonn"}}
		var isMended atomic.Bool
		fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
			fails := isRegistration(r) && !isMended.Load()
			if fails {
				fail(w)
			}
			return fails
		})
		_, err := out.Encode(nil, v)
		if _, ok := errors.AsType[*serde.Outage](err); !ok {
			t.Errorf("%s: %v is no outage, so a policy could skip the record", name, err)
		}
		isMended.Store(true)
		decodesTo(t, out, encode(t, out, v), v)
	}
}

func TestSlowRegistrationDoesNotHoldTheTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, fake := registering()
		out, v := bind(t, s, writesT), changedTypes{Closed: &opened{"a", "bonn"}}
		var registrations atomic.Int32
		answer := make(chan struct{})
		fake.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			if isRegistration(r) {
				registrations.Add(1)
				<-answer
			}
			return false
		})
		for _, want := range []time.Duration{5 * time.Second, time.Second} {
			began := time.Now()
			var tasks sync.WaitGroup
			for range 3 {
				tasks.Go(func() { failsWith(t, "no answer yet")(out.Encode(nil, v)) })
			}
			tasks.Wait()
			if got := time.Since(began); got != want {
				t.Errorf("the tasks have waited for %v, want %v", got, want)
			}
		}
		close(answer)
		synctest.Wait()
		decodesTo(t, out, encode(t, out, v), v)
		if n := registrations.Load(); n != 1 {
			t.Errorf("%d registrations, want 1", n)
		}
	})
}
