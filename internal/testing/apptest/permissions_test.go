//go:build scenarios

package apptest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// allow returns permissions for a resource. If the name ends with a star, they are for its prefix.
func allow(kind kmsg.ACLResourceType, name string, operations ...kmsg.ACLOperation) (all []kfake.ACL) {
	pattern := kmsg.ACLResourcePatternTypeLiteral
	name, isPrefix := strings.CutSuffix(name, "*")
	if isPrefix {
		pattern = kmsg.ACLResourcePatternTypePrefixed
	}
	for _, o := range operations {
		all = append(all, kfake.ACL{Resource: kind, Name: name, Pattern: pattern, Operation: o, Allow: true})
	}
	return all
}

// listedPermissions are those of docs/security.md for the application "app".
var listedPermissions = slices.Concat(
	allow(kmsg.ACLResourceTypeTopic, "words", kmsg.ACLOperationRead, kmsg.ACLOperationDescribeConfigs),
	allow(kmsg.ACLResourceTypeTopic, "totals", kmsg.ACLOperationWrite, kmsg.ACLOperationDescribeConfigs),
	allow(kmsg.ACLResourceTypeTopic, "app-*", kmsg.ACLOperationCreate, kmsg.ACLOperationRead, kmsg.ACLOperationWrite,
		kmsg.ACLOperationDelete, kmsg.ACLOperationAlterConfigs),
	allow(kmsg.ACLResourceTypeGroup, "app", kmsg.ACLOperationRead),
	allow(kmsg.ACLResourceTypeTransactionalId, "app-*", kmsg.ACLOperationWrite),
)

// runWith runs an application that has only the given permissions, and returns what is wrong. The
// application counts old words in windows, behind a repartition topic.
func runWith(t *testing.T, permissions []kfake.ACL) (problem error) {
	t.Helper()
	// The test writes the words with the same user as the application.
	permissions = append(allow(kmsg.ACLResourceTypeTopic, "words", kmsg.ACLOperationWrite), permissions...)
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		b := topology.NewUnordered()
		b.Stream(words).GroupBy(func(_, v string) string { return v }).Windowed(hourly).Count("hours").
			To(topology.NewTopic("totals", window.KeySerde(serde.String(), hourly), serde.Int64()))
		c := w.Config("app")
		c.InternalTopics = kolk.InternalTopics{}
		r := w.Start(b, c)
		defer func() {
			if err := r.Stop(); err != nil {
				problem = err
			}
		}()
		ctx, cancel := context.WithTimeout(w.T.Context(), 5*time.Minute)
		defer cancel()
		if problem = r.App.WaitReady(ctx); problem != nil {
			return
		}
		w.produce("words", []byte("1"), []byte("a"), longAgo)
		w.Wait(2*retention.Interval + time.Minute)
		h := r.App.Health()
		switch {
		case len(h.Notices) > 0:
			problem = fmt.Errorf("notices %v", h.Notices)
		case h.Records != 2:
			problem = fmt.Errorf("%d records were processed, want the word and its count", h.Records)
		case w.starts("app-hours-repartition") == 0:
			problem = fmt.Errorf("the records of the repartition topic are not deleted")
		}
	}, kfake.EnableACLs(), kfake.User("PLAIN", "ANONYMOUS", "none", permissions...)) // who does not log in is ANONYMOUS
	return problem
}

func TestListedPermissionsAreEnough(t *testing.T) {
	t.Parallel()
	if err := runWith(t, listedPermissions); err != nil {
		t.Error(err)
	}
}

func TestEachListedPermissionIsNeeded(t *testing.T) {
	t.Parallel()
	for i, p := range listedPermissions {
		err := runWith(t, slices.Delete(slices.Clone(listedPermissions), i, i+1))
		t.Logf("without %v on %s %q: %v", p.Operation, p.Resource, p.Name, err)
		if err == nil {
			t.Errorf("%v on %s %q is not needed", p.Operation, p.Resource, p.Name)
		} else if p.Operation == kmsg.ACLOperationDescribeConfigs && !strings.Contains(err.Error(), "grant DESCRIBE_CONFIGS") {
			t.Errorf("the error does not say what to grant: %v", err)
		}
	}
}
