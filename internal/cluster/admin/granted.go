package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Grants returns ACLs as a part of a sentence.
func Grants(acls []ACL) string {
	var all []string
	for _, a := range acls {
		if a.IsPrefix {
			a.Name += "*"
		}
		all = append(all, fmt.Sprintf("%s on %s %s", strings.Join(a.Operations, ", "), a.Resource, a.Name))
	}
	return strings.Join(all, "; ")
}

// MissingACLs returns the operations that the brokers deny to this client. They do not tell about
// CREATE, WRITE on transactional ids, and resources that do not exist, unless they deny everything.
func (c *Client) MissingACLs(ctx context.Context, needs []ACL) (missing []ACL, err error) {
	for _, a := range needs {
		var allowed []kadm.ACLOperation
		err := c.Retry(ctx, "ACLs", func() (err error) {
			allowed, err = c.allowed(ctx, a)
			return err
		})
		if err == nil {
			a.Operations = slices.DeleteFunc(slices.Clone(a.Operations), func(name string) bool {
				op, _ := kmsg.ParseACLOperation(name)
				return len(allowed) == 0 || op == kadm.OpCreate || slices.Contains(allowed, op)
			})
		} else if !IsDenied(err) {
			return nil, fmt.Errorf("look up the ACLs of %s %s: %w", a.Resource, a.Name, err)
		}
		if len(a.Operations) > 0 {
			missing = append(missing, a)
		}
	}
	return missing, nil
}

func (c *Client) allowed(ctx context.Context, a ACL) ([]kadm.ACLOperation, error) {
	switch a.Resource {
	case "topic":
		found, err := c.Admin.ListTopics(kadm.WithAuthorizedOps(ctx), a.Name)
		return found[a.Name].AuthorizedOperations, err
	case "group":
		found, err := c.Admin.DescribeGroups(ctx, a.Name)
		if IsDenied(found[a.Name].Err) {
			err = found[a.Name].Err
		}
		return found[a.Name].AuthorizedOperations, err
	}
	found, err := c.Admin.DescribeTransactions(ctx, a.Name)
	if err = cmp.Or(err, found[a.Name].Err); IsDenied(err) {
		return nil, err
	}
	return nil, nil // brokers before 3.0 lack the request
}

// IsDenied reports whether a request has failed for a missing ACL of any kind.
func IsDenied(err error) bool {
	return errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed) ||
		errors.Is(err, kerr.TransactionalIDAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed)
}
